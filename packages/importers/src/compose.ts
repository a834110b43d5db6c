import { admitTimeZone } from "@mesh/cron";
import type { CronJobManifest, Diagnostic, JobTemplate } from "@mesh/declaration";
import { isPlainMap } from "@mesh/input";
import { flagOf, otherFields, pairsOf, type Service, unescaped } from "./compose-values.ts";
import { createClaimNames } from "./compose-volumes.ts";
import {
  checked,
  type Entry,
  type ImportOptions,
  NEVER_LATE,
  ON_CONTAINER_NODES,
  USER_NOTE,
  warningEntry,
} from "./entry.ts";
import { withMachineNames } from "./machine-names.ts";
import { createNames } from "./names.ts";
import { readOfeliaIni } from "./ofelia-ini.ts";
import { readOfeliaSchedule } from "./ofelia-schedule.ts";
import {
  daemonsOf,
  type FirstField,
  firstFieldOf,
  globalLabels,
  jobsOf,
  type OfeliaJob,
  type Services,
  unreadSources,
  whyDisabled,
  zoneOf,
} from "./ofelia-setup.ts";
import { type Refusal, type WorkContext, workOf } from "./ofelia-work.ts";
import { withOffers } from "./offers.ts";
import { withSecretVariables } from "./secret-variables.ts";

interface ComposeOptions extends ImportOptions {
  /** The time zone that was asked for, instead of Ofelia's own. */
  readonly given: string | undefined;
  /** The folder of the file, to which its paths and its project name are relative. */
  readonly directory?: string | undefined;
  /** The version of Ofelia, instead of the tag of its image. */
  readonly version?: string | undefined;
}

interface Context extends ComposeOptions, WorkContext {
  readonly daemons: readonly string[];
  readonly jobs: readonly OfeliaJob[];
  readonly zone: ReturnType<typeof zoneOf>;
  readonly firstField: FirstField;
  readonly nameFor: (preferred: string) => string;
}

/** Definitions of volumes, networks, secrets and configs are reported where a job uses them. */
const SECTIONS = ["version", "name", "services", "volumes", "networks", "secrets", "configs"];
const RESOLVE = "docker compose config | mesh import compose -";

/** The entries of a file, and the time zone of their schedules. */
interface Imported {
  readonly entries: readonly Entry[];
  readonly timeZone: string;
}

/** The jobs of Ofelia in the labels of a compose file. */
export function importCompose(compose: unknown, options: ComposeOptions): Imported {
  const services = servicesOf(compose);
  const daemons = daemonsOf(services);
  return importJobs(compose, options, {
    jobs: jobsOf(services),
    others: [
      ...[...services].flatMap(([name, service]) =>
        unreadSources(service, daemons.includes(name)).map((text) => warningEntry(name, text)),
      ),
      ...otherFields(compose, SECTIONS).map((key) => warningEntry(key, `not read; try ${RESOLVE}`)),
    ],
  });
}

/** The jobs of Ofelia's INI file. A compose file, if any, describes Ofelia and the containers. */
export function importOfelia(text: string, compose: unknown, options: ComposeOptions): Imported {
  return importJobs(compose, options, readOfeliaIni(text));
}

function servicesOf(compose: unknown): Services {
  const found = isPlainMap(compose) && isPlainMap(compose.services) ? compose.services : {};
  return new Map(
    Object.entries(found).filter((one): one is [string, Service] => isPlainMap(one[1])),
  );
}

function importJobs(
  compose: unknown,
  options: ComposeOptions,
  { jobs, others }: { readonly jobs: readonly OfeliaJob[]; readonly others: readonly Entry[] },
): Imported {
  const services = servicesOf(compose);
  const daemons = daemonsOf(services);
  const own = daemons.map((name) => services.get(name) ?? {});
  const zone = options.given === undefined ? zoneOf(own) : { timeZone: options.given };
  const context = {
    ...options,
    services,
    daemons,
    jobs,
    zone,
    firstField: firstFieldOf(own, options.version),
    nameFor: createNames(),
    project: { file: compose, directory: options.directory?.replaceAll("$", () => "$$") },
    claimFor: createClaimNames(),
  };
  const converted = withOffers(withMachineNames(jobs.map((job) => entryOf(job, context))));
  const entries = [...withSecretVariables(converted), ...others];
  return { entries, timeZone: admitTimeZone(zone.timeZone).ok ? zone.timeZone : "UTC" };
}

function entryOf(job: OfeliaJob, context: Context): Entry {
  const { type, name, holder, labels, section } = job;
  const place = `${type}.${name}${hasNamesake(job, context) ? ` of ${holder}` : ""}`;
  const asWritten = (text: string) => (section ? unescaped(text, new Set()) : text);
  const original = [...labels].map(
    ([key, text]) => `${key}: ${/webhook/.test(key) ? "***" : asWritten(text)}`,
  );
  const result = checkSettings(job, context) ?? convert(job, context);
  if (!("message" in result)) return checked({ place, original, faults: [], ...result });
  const pointer = section
    ? `[${type} "${name}"] in line ${section.line}`
    : `/services/${holder}/labels/ofelia.${type}.${name}`;
  const error: Diagnostic = { code: "import.ofelia", severity: "error", pointer, ...result };
  return { place, original, manifests: [], notes: [], faults: [error] };
}

/** Checks the values that decide whether, when and where a job runs. */
function checkSettings({ labels, holder }: OfeliaJob, context: Context): Refusal | undefined {
  const { timeZone } = context.zone;
  const enabled = pairsOf(context.services.get(holder)?.labels).get("ofelia.enabled");
  const own = ["schedule", "no-overlap", "container", "pull"].map((label) => labels.get(label));
  const variables = new Set<string>();
  unescaped([timeZone, enabled, own], variables);
  if (variables.size > 0) return unresolved(variables);
  if (!admitTimeZone(timeZone).ok) {
    const message = `Ofelia's TZ ${JSON.stringify(timeZone)} is not a known time zone`;
    return { message, help: "name the zone with --tz, for example --tz Europe/Berlin" };
  }
  const overlap = labels.get("no-overlap");
  if (!overlap || flagOf(overlap) !== undefined) return undefined;
  return { message: `no-overlap is ${JSON.stringify(overlap)}`, help: "write true or false" };
}

function unresolved(variables: ReadonlySet<string>): Refusal {
  // The default value of a variable can be a password.
  const names = [...variables].map((text) => text.replace(/^(\$\{\w+).*/s, "$1}"));
  return { message: `only compose knows these variables: ${names.join(", ")}`, help: RESOLVE };
}

type Converted = Pick<Entry, "manifests" | "notes" | "warnings" | "needs" | "startsThere">;

function convert(job: OfeliaJob, context: Context): Converted | Refusal {
  const { name, holder, labels } = job;
  const { zone, image, placement = ON_CONTAINER_NODES, services, daemons, nameFor } = context;
  const text = labels.get("schedule")?.trim() ?? "";
  const schedule = readOfeliaSchedule(text, zone.timeZone, context.firstField);
  if (schedule.error !== undefined) return schedule.error;
  const work = workOf(job, context);
  if ("message" in work) return work;
  const variables = new Set<string>();
  const template = { image, ...work.template, placement };
  const jobTemplate = unescaped(template, variables) as JobTemplate;
  const { mounts = [], networks = [] } = work;
  const needs = unescaped({ mounts, networks }, variables) as Required<Entry>["needs"];
  if (variables.size > 0) return unresolved(variables);
  const invalid = needs?.networks.find((network) => !/^[a-z0-9][\w.-]*$/i.test(network));
  if (invalid !== undefined) {
    const help = "use a name that docker network ls lists";
    return { message: `${JSON.stringify(invalid)} is not the name of a network`, help };
  }
  const service = services.get(holder);
  const disabled = service && whyDisabled(service, daemons.includes(holder));
  const own = nameFor(hasNamesake(job, context) ? `${holder}-${name}` : name);
  const { timeZone = zone.timeZone, startsThere } = schedule;
  const manifests = schedule.timings.map(
    (timing, index): CronJobManifest => ({
      kind: "CronJob",
      name: index === 0 ? own : nameFor(`${own.slice(0, 31)}-weekdays`),
      ...timing,
      ...(timeZone === "UTC" ? {} : { timezone: timeZone }),
      ...(flagOf(labels.get("no-overlap")) ? { concurrencyPolicy: "Skip" } : {}),
      ...(disabled === undefined ? {} : { suspended: true }),
      ...NEVER_LATE,
      jobTemplate,
    }),
  );
  const warnings = disabled ? [`it is suspended: ${disabled}`] : doubtsOf(job, context);
  warnings.push(...(schedule.warnings ?? []));
  if (zone.doubt !== undefined && schedule.timeZone === undefined) {
    warnings.push(`${zone.doubt}, so ${timeZone} is assumed: give the time zone with --tz`);
  }
  const userNotes = jobTemplate.user === undefined ? [USER_NOTE] : [];
  const notes = [...schedule.notes, ...userNotes, ...globalNotes(context)];
  return { manifests, notes, warnings: [...warnings, ...work.notes], needs, startsThere };
}

/** Reasons why a job may not have run that the file does not settle. */
function doubtsOf(job: OfeliaJob, context: Context): string[] {
  if (job.section !== undefined) return [...job.section.warnings];
  const service = context.services.get(job.holder) ?? {};
  const isDaemon =
    context.daemons.includes(job.holder) ||
    pairsOf(service.labels).get("ofelia.service") === "true";
  const doubts: string[] = [];
  if (hasNamesake(job, context)) {
    doubts.push("some versions of Ofelia run only one of the jobs with this name");
  }
  if (job.type !== "job-exec" && !isDaemon) {
    doubts.push(`some versions of Ofelia read ${job.type} only from their own service`);
  }
  if ("profiles" in service) doubts.push("its service starts only with one of its profiles");
  return doubts.map((doubt) => `${doubt}: check that it should run`);
}

function hasNamesake(job: OfeliaJob, { jobs }: Context): boolean {
  return jobs.some((one) => one !== job && one.type === job.type && one.name === job.name);
}

/** Labels for all jobs, mostly about notifications. */
function globalNotes({ daemons, services }: Context): readonly string[] {
  const labels = daemons.flatMap((name) => globalLabels(services.get(name) ?? {}));
  if (labels.length === 0) return [];
  return [
    `${labels.join(", ")}: see mesh status for runs that failed,\n` +
      "or set up notifications: docs/fleet/alerts.md",
  ];
}
