// An import needs no server, so its names cannot know the CronJobs that exist. When its manifests
// are applied, each takes the name of the stored CronJob that is the same line or job.
import type { CronJobManifest, JobTemplate } from "@mesh/declaration";
import { IMPORTED_AS, identityOf } from "./crontab/identity.ts";
import { isCronProcess } from "./crontab/process.ts";
import {
  digestWithoutNodes,
  machineOf,
  numbered,
  readableName,
  selectedNodes,
  unnumbered,
} from "./model/names.ts";
import { nameOfCommand } from "./shell/programs.ts";

/** What is compared of a CronJob, in a file or on a server. */
export type Scheduled = Pick<
  CronJobManifest,
  "name" | "schedule" | "everySeconds" | "monthlyPosition" | "missed" | "jobTemplate"
>;

/** The secrets that a server has. */
type IsSet = (secret: { readonly name: string; readonly key?: string | undefined }) => boolean;

/** The manifests under the names to store them by, and what the user should know about that. */
export function withStoredNames(
  given: readonly CronJobManifest[],
  stored: readonly Scheduled[],
  isSet: IsSet,
): { readonly manifests: readonly CronJobManifest[]; readonly notes: readonly string[] } {
  const imported = given.filter(({ name }) => unnumbered(name) !== undefined);
  const free = new Set(stored.map(identify));
  const pairs = new Map<CronJobManifest, Identified>();
  const wanted = new Map(imported.map((one) => [one, identify(one)]));
  const pair = (isMatch: Match): void => {
    for (const [manifest, own] of wanted) {
      for (const other of free) {
        if (pairs.has(manifest)) break;
        if (isMatch(own, other) && free.delete(other)) pairs.set(manifest, other);
      }
    }
  };
  UNMOVED.forEach(pair);
  // With new lines and no known one, this is another crontab, and not an edit of a stored one.
  const isNew = (own: Identified) => ![...free].some((other) => isSameWork(own, other));
  const isAnother = pairs.size === 0 && [...wanted.values()].some((own) => own.line && isNew(own));
  for (const isMatch of MOVED)
    pair((own, other) => !(isAnother && own.line) && isMatch(own, other));

  const taken = new Set([...stored, ...given].map(({ name }) => name));
  const storedNames = new Set(stored.map(({ name }) => name));
  const notes: string[] = [];
  const manifests = given.map((manifest) => {
    const [own, other] = [wanted.get(manifest), pairs.get(manifest)];
    if (own === undefined) return manifest;
    if (other !== undefined) {
      notes.push(...notesOfPair(own, other));
      return asStored(manifest, other, isSet);
    }
    let { name } = manifest;
    if (storedNames.has(name)) for (let n = 1; taken.has(name); n++) name = numbered(own.family, n);
    taken.add(name);
    const similar = [...free].find((one) => mayReplace(own, one));
    if (similar !== undefined) {
      notes.push(
        `cronjob/${similar.name} stays beside the similar cronjob/${name}; ` +
          `if that replaces it: mesh delete cronjob ${similar.name}`,
      );
    }
    return { ...manifest, name };
  });
  return { manifests, notes };
}

type Match = (own: Identified, other: Identified) => boolean;

/** When a manifest is a stored CronJob whose time is unchanged, the most certain first. */
const UNMOVED: readonly Match[] = [
  // Only the lines of a crontab are numbered, so a name settles it for any other CronJob.
  (own, other) => own.name === other.name && (!own.line || own.time === other.time),
  // A line gets another number when the time of a line with the same work is edited.
  (own, other) => own.time === other.time && other.family !== "" && isSameWork(own, other),
  (own, other) => own.time === other.time && isEarlierImport(own, other),
];

/** When it is one whose time was edited. */
const MOVED: readonly Match[] = [(own, other) => own.name === other.name, isSameWork];

/** A CronJob with what identifies its work. */
interface Identified extends Scheduled {
  /** The name that an import gave it, without its number. Empty if no current import did. */
  readonly family: string;
  readonly time: string;
  readonly nodes: string;
  /** Set for a line of a crontab. */
  readonly line: ReturnType<typeof identityOf> | undefined;
}

function identify(cronJob: Scheduled): Identified {
  const { name, schedule, everySeconds, monthlyPosition, jobTemplate } = cronJob;
  return {
    ...cronJob,
    family: unnumbered(jobTemplate.environment?.[IMPORTED_AS] ?? name) ?? "",
    time: [schedule, everySeconds, monthlyPosition].filter(Boolean).join(" "),
    nodes: selectedNodes(jobTemplate.placement).join(),
    line: isCronProcess(jobTemplate) ? identityOf(jobTemplate) : undefined,
  };
}

function isSameWork(own: Identified, other: Identified): boolean {
  if (other.family === "") return isEarlierImport(own, other);
  const isImported = own.line !== undefined || unnumbered(other.name) !== other.family;
  return own.family === other.family && isImported;
}

/** Whether `other` is the same work, from an import that knew less, such as its user or machine. */
function isEarlierImport(own: Identified, other: Identified): boolean {
  if (other.nodes !== own.nodes && other.nodes !== "") return false;
  const { line } = own;
  if (line === undefined && other.family !== "")
    return other.family.endsWith(digestWithoutNodes(own.family, own.jobTemplate.placement));
  if (line === undefined) return isSameOfeliaJob(own, other);
  if (other.line?.command !== line.command) return false;
  const { facts } = other.line;
  // A variable that a current import lacks makes it another line, unless an option supplies it.
  const added = other.family === "" ? [] : line.facts.filter((fact) => !facts.includes(fact));
  const isSupplied = added.every((fact) => /^(?:LOGNAME=|HOME=|image )/.test(fact));
  return isSupplied && facts.every((fact) => line.facts.includes(fact));
}

/** Release 0.5.0 named an Ofelia job without its project, which only its networks show. */
function isSameOfeliaJob(own: Identified, other: Identified): boolean {
  const { name, jobTemplate: earlier } = other;
  const { placement, networks, command = [], entrypoint = [], image } = own.jobTemplate;
  const isOfeliaJob = ({ line, missed, jobTemplate }: Identified): boolean =>
    !line && missed === "None" && !!jobTemplate.resources?.limits && !!jobTemplate.placement;
  if (!isOfeliaJob(own) || !isOfeliaJob(other)) return false;
  const machine = machineOf(earlier.placement).slice(0, 16).replace(/-$/, "");
  const stem = machine ? name.replace(new RegExp(`-${machine}-[0-9a-z]{5}$`), "") : name;
  const readable = readableName(stem.replace(/-weekdays$/, ""), placement);
  if (own.family.replace(/-\w+$/, "") !== readable) return false;
  if (networks && earlier.networks) return networks.join() === earlier.networks.join();
  const program = earlier.command?.[0];
  return program
    ? [...entrypoint, ...command].join(" ").includes(program)
    : image === earlier.image;
}

/** Whether a new line looks like an edit of a stored one: the same command, or program and time. */
function mayReplace(own: Identified, other: Identified): boolean {
  if (own.line === undefined || other.line === undefined || own.nodes !== other.nodes) return false;
  if (own.time !== other.time) return own.family === other.family;
  return nameOfCommand(own.line.command) === nameOfCommand(other.line.command);
}

function notesOfPair(own: Identified, other: Identified): readonly string[] {
  const name = `cronjob/${other.name}`;
  const isMoved = own.line !== undefined && own.time !== other.time;
  const moved = `${name} moves from ${other.time} to ${own.time}; import both to keep both`;
  return [
    ...(own.name === other.name ? [] : [`cronjob/${own.name} keeps its earlier name, ${name}`]),
    ...(isMoved ? [moved] : []),
  ];
}

/** The manifest under the stored name. It keeps a stored secret until the new one is set. */
function asStored(manifest: CronJobManifest, stored: Identified, isSet: IsSet): CronJobManifest {
  const { secrets: known = [] } = stored.jobTemplate;
  const secrets = manifest.jobTemplate.secrets?.map((secret) => {
    const earlier = known.find(({ env, key }) => env && env === secret.env && key === env);
    const isImported = unnumbered(secret.name) !== undefined;
    return earlier && isImported && !isSet(secret) ? earlier : secret;
  });
  const isRenamed = unnumbered(stored.name) !== unnumbered(manifest.name);
  const environment = { ...manifest.jobTemplate.environment, [IMPORTED_AS]: manifest.name };
  const jobTemplate: JobTemplate = {
    ...manifest.jobTemplate,
    ...(secrets && { secrets }),
    ...(isRenamed && { environment }),
  };
  return { ...manifest, name: stored.name, jobTemplate };
}
