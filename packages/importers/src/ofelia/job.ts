// One job of Ofelia: whether and when it ran, and what.
import { admitTimeZone } from "@mesh/cron";
import { createDraft, type Draft, type Obstacle, type Work } from "../model/draft.ts";
import type { ImportOptions } from "../model/entry.ts";
import { importedName, numbered, repositoryOf } from "../model/names.ts";
import { NEVER_LATE } from "../model/templates.ts";
import type { Project } from "./compose-project.ts";
import { flagOf, wordsOf } from "./compose-values.ts";
import { needsNoZone, readOfeliaSchedule } from "./schedule.ts";
import {
  doubtsAboutLabels,
  type FirstField,
  NOTIFY,
  type OfeliaJob,
  type Services,
  whyDisabled,
  type zoneOf,
} from "./setup.ts";
import { canUseDocker, dockerWork } from "./via-docker.ts";
import { containerWork } from "./work.ts";

/** The options, and all that the files say. */
export interface Source extends ImportOptions {
  readonly services: Services;
  readonly daemons: readonly string[];
  readonly jobs: readonly OfeliaJob[];
  readonly zone: ReturnType<typeof zoneOf>;
  readonly firstField: FirstField;
  readonly project: Project;
  readonly viaDocker?: boolean | undefined;
}

const TYPES = ["job-exec", "job-run", "job-local", "job-service-run"];
/** Labels of the schedule, and those about Ofelia's own handling of a container and its history. */
const HANDLED = ["schedule", "no-overlap", "delete", "tty", "history-limit"];
const NOTIFICATION = /^(?:slack|smtp|email|mail|save|webhooks?)(?:-|$)/;

const LOSES_STATE: Obstacle = {
  message:
    "it ran in an existing container; a new one for each run lacks the processes of that one, " +
    "and keeps no file outside its mounts",
  accept: "new-container",
};

const ranInExistingContainer = ({ type, labels }: OfeliaJob): boolean =>
  type === "job-exec" || type === "job-local" || !labels.has("image");

export function draftOf(job: OfeliaJob, source: Source): Draft {
  const { type, name, holder, labels, section } = job;
  const place = `${type}.${name}${hasNamesake(job, source) ? ` of ${holder}` : ""}`;
  const original = [...labels].map(
    ([key, text]) => `${key}: ${/webhook/.test(key) ? "***" : text}`,
  );
  const draft = createDraft({ place, original, code: "import.ofelia" }, source);
  draft.notes.push(...(section?.notes ?? []));
  if (!TYPES.includes(type)) {
    draft.leaveOut({ message: `${type} cannot be imported`, help: `use ${TYPES.join(", ")}` });
  } else if (/exec|local/.test(type) && wordsOf(labels.get("command")) === undefined) {
    draft.leaveOut({ message: "there is no command", help: "add a command" });
  } else if (section && type !== "job-local" && !labels.has("container") && !labels.has("image")) {
    draft.leaveOut({ message: "there is no container", help: "add a container or an image" });
  } else {
    draft.work = workOf(job, source, draft);
    addSchedule(job, source, draft);
  }
  return draft;
}

/** Every label that the work does not use leaves the job out. */
function workOf(job: OfeliaJob, source: Source, draft: Draft): Work | undefined {
  const used = new Set(HANDLED);
  const take = (label: string): string | undefined => {
    used.add(label);
    return job.labels.get(label);
  };
  const options = ["--via-docker", ...(source.placement ? [] : ["--on host=<name>"])];
  const viaDocker = { help: "run it through its host's Docker, as Ofelia did", options };
  const alternative = canUseDocker(job) ? viaDocker : {};
  const needsDocker = ({ help, ...obstacle }: Obstacle): void => {
    const all = [help, canUseDocker(job) && viaDocker.help].filter(Boolean);
    draft.leaveOut({ ...obstacle, ...alternative, help: all.join(", or ") });
  };
  const context = { ...source, draft, take, needsDocker };
  const isDirect = source.viaDocker && canUseDocker(job);
  if (!isDirect && ranInExistingContainer(job)) needsDocker(LOSES_STATE);
  if (!isDirect && job.type === "job-local" && canUseDocker(job))
    needsDocker({ message: "it calls docker, and a container has no socket", accept: "docker" });
  const work = isDirect ? dockerWork(job, context) : containerWork(job, context);
  if (work === undefined) return undefined;
  for (const label of [...job.labels.keys()].filter((one) => !used.has(one))) {
    const obstacle = { message: `${label} has no equivalent for a ${job.type}`, accept: label };
    if (NOTIFICATION.test(label)) draft.steps.push(`${label} is not imported;\n${NOTIFY}`);
    else if (!isDirect && /^(?:volumes-from|hostname)$/.test(label)) needsDocker(obstacle);
    else draft.leaveOut(obstacle);
  }
  return { ...work, alternative };
}

function addSchedule(job: OfeliaJob, source: Source, draft: Draft): void {
  const { zone, firstField, services, daemons } = source;
  const [text = "", overlap] = [job.labels.get("schedule")?.trim(), job.labels.get("no-overlap")];
  const schedule = readOfeliaSchedule(text, zone.timeZone, firstField);
  const { timeZone = admitTimeZone(zone.timeZone).ok ? zone.timeZone : "UTC" } = schedule;
  if (schedule.obstacle) draft.leaveOut(schedule.obstacle);
  const isUnknown = !admitTimeZone(zone.timeZone).ok;
  const doubt = isUnknown ? `Ofelia's TZ ${zone.timeZone} is not a known time zone` : zone.doubt;
  if (doubt !== undefined && !needsNoZone(text))
    draft.leaveOut({ message: doubt, help: "give its time zone", options: ["--tz <zone>"] });
  if (overlap && flagOf(overlap) === undefined)
    draft.leaveOut({ message: `no-overlap is ${overlap}`, help: "write true or false" });
  const service = services.get(job.holder);
  const disabled = service && whyDisabled(service, daemons.includes(job.holder));
  if (disabled) draft.notes.push(`it is suspended: ${disabled}`);
  else if (service) checkRunning(job, source, draft);
  const name = nameOf(job, source);
  draft.heads = schedule.timings.map((timing, index) => ({
    kind: "CronJob",
    name: numbered(name, index),
    ...timing,
    ...(timeZone !== "UTC" && { timezone: timeZone }),
    ...(flagOf(overlap) && { concurrencyPolicy: "Skip" }),
    ...(disabled && { suspended: true }),
    ...NEVER_LATE,
  }));
  draft.notes.push(...schedule.notes);
  draft.startsThere = schedule.startsThere;
}

/** Leaves out a job in labels that Ofelia may not have run. */
function checkRunning({ holder }: OfeliaJob, { services, daemons }: Source, draft: Draft): void {
  for (const name of daemons) doubtsAboutLabels(services.get(name) ?? {}).forEach(draft.leaveOut);
  if (services.get(holder)?.profiles === undefined) return;
  const message = `it ran only if ${holder} was started with one of its profiles`;
  draft.leaveOut({ message, accept: "profiles" });
}

/** A job's name is unique only in its project, so the digest has that, or else its container. */
function nameOf(job: OfeliaJob, source: Source): string {
  const { type, name, holder, labels, section } = job;
  const container = labels.get("container") ?? repositoryOf(labels.get("image") ?? "");
  const owner = section ? [container] : [source.project.name ?? "", holder];
  const stem = hasNamesake(job, source) ? `${holder}-${name}` : name;
  return importedName(stem, [...owner, type, name], source.placement);
}

function hasNamesake(job: OfeliaJob, { jobs }: Source): boolean {
  return jobs.some((one) => one !== job && one.type === job.type && one.name === job.name);
}
