import {
  type CrontabLine,
  convertTimings,
  dialectStarts,
  type TimingLine,
} from "@mesh/cron/crontab";
import type { CronJobManifest, Diagnostic } from "@mesh/declaration";
import { hideSecrets } from "@mesh/input";
import { processOf } from "./cron-process.ts";
import { type Destination, warningsOf } from "./crontab-warnings.ts";
import { checked, type Entry, LEAST_REQUESTS, NEVER_LATE, ON_CONTAINER_NODES } from "./entry.ts";
import { type Exclusion, exclusionsOf } from "./flock.ts";
import { listPaths, nameOfCommand, pathsOfCommand } from "./host-command.ts";
import { withMachineNames } from "./machine-names.ts";
import { createNames } from "./names.ts";
import { withOffers } from "./offers.ts";
import { withSecretVariables } from "./secret-variables.ts";
import { doubtfulUser, hasUserColumn, isUserName } from "./user-column.ts";

interface CrontabOptions extends Destination {
  /** Whether each line names a user, as in `/etc/crontab`. Detected if absent. */
  readonly userColumn?: boolean | undefined;
  /** Where the crontab was read from, as a hint for `userColumn`. */
  readonly path?: string | undefined;
  /** The time zone of the machine that the crontab comes from. */
  readonly timeZone: string;
  /** Whose crontab it is, if the lines do not say. */
  readonly user?: string | undefined;
}

/** The lines of a crontab as CronJobs, in their order, with what changes and what cannot come. */
export function importCrontab(text: string, options: CrontabOptions): readonly Entry[] {
  const isOwned = options.user !== undefined;
  const { userColumn = !isOwned && hasUserColumn(text, options.path) } = options;
  const nameFor = createNames();
  const source = text.split("\n").map((line) => line.trim());
  let isDelayed = false;
  const entries: Entry[] = [];
  const lines = convertTimings(text, { dialect: "vixie", userColumn });
  const hasSeveralUsers = new Set(lines.flatMap(({ user }) => user ?? [])).size > 1;
  const exclusionOf = exclusionsOf(lines, options);
  for (const line of lines) {
    const faults = line.notes.filter(({ severity }) => severity === "error").map(betterHelp);
    const place = `line ${line.line}`;
    const original = withComments(source, line.line);
    if (faults.length > 0) {
      entries.push({ place, original, manifests: [], notes: [], faults });
    } else if (line.schedule === undefined) {
      // A setting: its notes belong to the lines below it.
      isDelayed ||= line.notes.some(({ code }) => code === "crontab.random-delay");
    } else {
      const at = { ...options, hasSeveralUsers, place, original, isDelayed, nameFor };
      entries.push(entryOf(line, at, exclusionOf(line)));
    }
  }
  return withSecretVariables(withOffers(withMachineNames(entries)));
}

interface Place extends CrontabOptions {
  readonly place: string;
  readonly original: readonly string[];
  /** Whether a line above sets a random delay. */
  readonly isDelayed: boolean;
  readonly nameFor: (preferred: string) => string;
}

function entryOf(line: TimingLine, at: Place, exclusion: Exclusion): Entry {
  const { concurrencyPolicy } = exclusion;
  const { place, original, nameFor, image } = at;
  const placement = at.placement ?? (at.imageGiven ? ON_CONTAINER_NODES : undefined);
  const { schedule = "", command, timeZone = at.timeZone, dst } = line;
  if (command === undefined) {
    return { place, original, manifests: [], notes: [], faults: [noCommand(schedule)] };
  }
  if (line.user !== undefined && !isUserName(line.user)) {
    return { place, original, manifests: [], notes: [], faults: [noUser(place)] };
  }
  const settings = line.environment ?? {};
  const environment = Object.fromEntries(
    Object.entries(settings).filter(([name]) => !NOT_PASSED.has(name)),
  );
  const user = line.user ?? at.user;
  const cron = { command, input: line.input, user, environment: settings, hasImage: at.imageGiven };
  const variables = { ...(user && { LOGNAME: user, USER: user }), ...environment };
  const jobTemplate = {
    image,
    ...processOf(cron),
    ...(Object.keys(variables).length === 0 ? {} : { environment: variables }),
    resources: { ...LEAST_REQUESTS, limits: { cpu: "none", memory: "none" } },
    ...(placement === undefined ? {} : { placement }),
  };
  const name = nameFor(nameOfCommand(hideSecrets(command).text));
  const manifests = line.timings.map(
    (timing, index): CronJobManifest => ({
      kind: "CronJob",
      name: index === 0 ? name : nameFor(`${name.slice(0, 31)}-weekdays`),
      ...timing,
      timezone: timeZone,
      ...(concurrencyPolicy === undefined ? {} : { concurrencyPolicy }),
      ...NEVER_LATE,
      jobTemplate,
    }),
  );
  const notes = [...notesOf(line, { ...at, names: Object.keys(environment) }), ...exclusion.notes];
  const startsThere: Entry["startsThere"] = (search) =>
    line.expressions.length === 0
      ? []
      : dialectStarts(schedule, { dialect: "vixie", ...search, timeZone, dst });
  const warnings = [...userDoubts(line, at), ...warningsOf(cron, at), ...exclusion.warnings];
  const needs = { mounts: at.folders ?? [], networks: [], runAs: at.runAs };
  return checked({ place, original, manifests, notes, warnings, needs, faults: [], startsThere });
}

function userDoubts({ command = "", user }: CrontabLine, at: Place): readonly string[] {
  const isDecided = user !== undefined || at.userColumn !== undefined;
  const word = isDecided ? undefined : doubtfulUser(command);
  if (word === undefined) return [];
  return [
    `${word} is taken as the program: if it is a user, import with --system;\n` +
      "--no-system confirms that it is not",
  ];
}

/** Settings with which cron sends mail, and those that it sets itself. */
const NOT_PASSED: ReadonlySet<string> = new Set([
  "SHELL",
  "LOGNAME",
  "MAILTO",
  "MAILFROM",
  "CONTENT_TYPE",
  "CONTENT_TRANSFER_ENCODING",
]);

function notesOf(
  line: CrontabLine,
  { image, imageGiven, isDelayed, names }: Place & { readonly names: readonly string[] },
): readonly string[] {
  const { command = "", environment = {}, notes, expressions } = line;
  const remarks = notes
    .filter(({ code }) => code !== "crontab.standard-input")
    .map(({ message }) => message);
  if (expressions.length > 1)
    remarks.push("it needs two manifests: apply and delete both together");
  if (line.timeZone !== undefined) {
    remarks.push("CRON_TZ is its time zone, as cronie reads it; Debian's cron ignores the setting");
  }
  if (environment.TZ)
    remarks.push("TZ is only for the command, as under cron: not for the schedule");
  if (isDelayed) remarks.push("cronie started it with a random delay; here it starts on time");
  if (names.length > 0)
    remarks.push(`the settings above it are its environment: ${names.join(", ")}`);
  const { MAILTO = "" } = environment;
  if (MAILTO !== "") {
    remarks.push(
      `cron mailed its output to ${MAILTO}; here mesh logs shows it,\n` +
        "and webhooks report failures: docs/fleet/alerts.md",
    );
  }
  if ("LOGNAME" in environment) remarks.push("the setting LOGNAME is ignored, as under cron");
  const paths = pathsOfCommand(hideSecrets(command).text);
  if (paths.length > 0 && !imageGiven) remarks.push(`it uses ${listPaths(paths)} of its machine`);
  remarks.push(
    imageGiven
      ? `it runs in ${image}, which must contain its dependencies`
      : "a raw-exec node runs it on the host as the agent's user, or as an unprivileged\n" +
          "user if the agent is root. Other engines need an image",
  );
  return remarks;
}

function noCommand(schedule: string): Diagnostic {
  return {
    code: "crontab.fields",
    severity: "error",
    message: "the line has no command",
    found: schedule,
    help: "write the command after the schedule",
  };
}

function noUser(place: string): Diagnostic {
  return {
    code: "crontab.fields",
    severity: "error",
    message: `${place} has no user before its command`,
    help: "add the user, or import with --no-system if no line has one",
  };
}

/** Replaces advice for callers of the library with advice that someone who imports can follow. */
function betterHelp(error: Diagnostic): Diagnostic {
  if (error.help?.includes("dialect")) {
    // Removing a field is not enough: programs with six fields also number weekdays differently.
    const help =
      "a crontab has no seconds or year: write a CronJob with this schedule, " +
      "and set its dialect to the program that ran it";
    return { ...error, help };
  }
  if (error.found !== "@reboot") return error;
  return {
    ...error,
    help: "leave this line in the crontab, or start the command from a systemd unit",
  };
}

const MOST_COMMENTS = 3;

/** The line, and a short comment directly above it; a long one is about the whole crontab. */
function withComments(source: readonly string[], line: number): readonly string[] {
  let from = line - 1;
  while (from > 0 && /^#+\s*[^#\s]/.test(source[from - 1] ?? "")) from--;
  const comments = source.slice(from, line - 1).map((text) => text.replace(/^#+\s*/, ""));
  const isAbout =
    comments.length <= MOST_COMMENTS && !comments.some((text) => /^m\s+h\s/.test(text));
  return [...(isAbout ? comments : []), source[line - 1] ?? ""];
}
