import {
  type CrontabLine,
  convertTimings,
  dialectStarts,
  type TimingLine,
} from "@mesh/cron/crontab";
import type { CronJobManifest, Diagnostic } from "@mesh/declaration";
import { hideSecrets } from "./clear-secrets.ts";
import { checked, type Entry, type HostMount, type ImportOptions, type RunAs } from "./entry.ts";
import { nameOfCommand, needsHome, pathsOfCommand } from "./host-command.ts";
import { createNames } from "./names.ts";
import { isWithin, withOffers } from "./offers.ts";
import { doubtfulUser, hasUserColumn, isUserName } from "./user-column.ts";

interface CrontabOptions extends ImportOptions {
  /** Whether each line names a user, as in `/etc/crontab`. Detected if absent. */
  readonly userColumn?: boolean | undefined;
  /** Where the crontab was read from, as a hint for `userColumn`. */
  readonly path?: string | undefined;
  /** The time zone of the machine that the crontab comes from. */
  readonly timeZone: string;
  /** The host folders that every line gets. */
  readonly folders?: readonly HostMount[] | undefined;
  readonly runAs?: RunAs | undefined;
}

/** The lines of a crontab as CronJobs, in their order, with what changes and what cannot come. */
export function importCrontab(text: string, options: CrontabOptions): readonly Entry[] {
  const { userColumn = hasUserColumn(text, options.path) } = options;
  const nameFor = createNames();
  const source = text.split("\n").map((line) => line.trim());
  let isDelayed = false;
  const entries: Entry[] = [];
  for (const line of convertTimings(text, { dialect: "vixie", userColumn })) {
    const faults = line.notes.filter(({ severity }) => severity === "error").map(betterHelp);
    const place = `line ${line.line}`;
    const original = withComments(source, line.line);
    if (faults.length > 0) {
      entries.push({ place, original, manifests: [], notes: [], faults });
    } else if (line.schedule === undefined) {
      // A setting: its notes belong to the lines below it.
      isDelayed ||= line.notes.some(({ code }) => code === "crontab.random-delay");
    } else {
      entries.push(entryOf(line, { ...options, place, original, isDelayed, nameFor }));
    }
  }
  return withOffers(entries);
}

interface Place extends CrontabOptions {
  readonly place: string;
  readonly original: readonly string[];
  /** Whether a line above sets a random delay. */
  readonly isDelayed: boolean;
  readonly nameFor: (preferred: string) => string;
}

function entryOf(line: TimingLine, at: Place): Entry {
  const { place, original, nameFor, placement, image } = at;
  const { schedule = "", command, timeZone = at.timeZone, dst } = line;
  if (command === undefined) {
    return { place, original, manifests: [], notes: [], faults: [noCommand(schedule)] };
  }
  if (line.user !== undefined && !isUserName(line.user)) {
    return { place, original, manifests: [], notes: [], faults: [noUser(place)] };
  }
  const { PATH, SHELL = "/bin/sh", ...others } = line.environment ?? {};
  const environment = {
    ...(PATH === undefined ? {} : { PATH }),
    ...Object.fromEntries(Object.entries(others).filter(([name]) => !FOR_MAIL.has(name))),
  };
  const jobTemplate = {
    image,
    // Cron starts the shell itself. The default image has no entrypoint to remove.
    ...(at.imageGiven ? { entrypoint: [] } : {}),
    command: [SHELL, "-c", script(command, line.input, others.HOME)],
    ...(Object.keys(environment).length === 0 ? {} : { environment }),
    resources: { limits: { cpu: "none", memory: "none" } },
    ...(placement === undefined ? {} : { placement }),
  };
  const name = nameFor(nameOfCommand(hideSecrets(command).text));
  const manifests = line.timings.map((timing, index): CronJobManifest => {
    const isFixed = timing.everySeconds === undefined && !/^\S*\*|^\S+ \S*\*/.test(timing.schedule);
    return {
      kind: "CronJob",
      name: index === 0 ? name : nameFor(`${name.slice(0, 31)}-weekdays`),
      ...timing,
      timezone: timeZone,
      ...(dst === "Once" && isFixed && timeZone !== "UTC" ? { dst } : {}),
      missed: "None",
      jobTemplate,
    };
  });
  const notes = notesOf(line, { ...at, names: Object.keys(environment) });
  const startsThere: Entry["startsThere"] = (search) =>
    line.expressions.length === 0
      ? []
      : dialectStarts(schedule, { dialect: "vixie", ...search, timeZone, dst });
  const warnings = warningsOf(line, at);
  const needs = { mounts: at.folders ?? [], networks: [], runAs: at.runAs };
  return checked({ place, original, manifests, notes, warnings, needs, faults: [], startsThere });
}

function warningsOf({ command = "", user, input }: CrontabLine, at: Place): readonly string[] {
  const warnings: string[] = [];
  const word = user === undefined && at.userColumn === undefined && doubtfulUser(command);
  if (word) {
    warnings.push(
      `${word} is taken as the program: if it is a user, import with --system;\n` +
        "--no-system confirms that it is not",
    );
  }
  if (input !== undefined) {
    warnings.push(
      "% ends the command and the rest is its standard input, as under Vixie cron;\n" +
        "if it belongs to the command, as under supercronic or BusyBox, write \\% and import again",
    );
  }
  const uncovered = pathsOfCommand(hideSecrets(command).text).filter(
    (path) => !at.folders?.some(({ target }) => isWithin(path, target)),
  );
  if (at.imageGiven && uncovered.length > 0) {
    warnings.push(
      `no --folder covers ${listed(uncovered)}: it sees the image's files there, not the host's,\n` +
        "and what it writes there is lost; add --folder PATH[:ro] for each folder of the host",
    );
  }
  return warnings;
}

/** Settings with which cron sends mail. */
const FOR_MAIL: ReadonlySet<string> = new Set([
  "MAILTO",
  "MAILFROM",
  "CONTENT_TYPE",
  "CONTENT_TRANSFER_ENCODING",
]);

/** The command as a script that has the folder and the standard input that cron would give it. */
function script(command: string, input: string | undefined, home: string | undefined): string {
  const placed = home === undefined ? command : `cd "$HOME" || exit\n${command}`;
  if (input === undefined) return placed;
  let end = "END";
  while (input.split("\n").includes(end)) end += "_";
  return `{\n${placed}\n} <<'${end}'\n${input}${end}\n`;
}

function notesOf(
  line: CrontabLine,
  { image, imageGiven, isDelayed, names }: Place & { readonly names: readonly string[] },
): readonly string[] {
  const { command = "", user, environment = {}, notes, expressions } = line;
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
        "and webhooks report failures: docs/fleet/monitoring.md",
    );
  }
  if (user !== undefined) {
    remarks.push(`cron ran it as ${user}; here it runs as the node's user for Jobs`);
  }
  if (/\bflock\s(?:\S+\s)*?(?:-\w*n|--nonblock)/.test(command)) {
    remarks.push(
      "flock -n fails while an earlier run is active: concurrencyPolicy: Skip\n" +
        "skips such a run instead",
    );
  }
  if (environment.HOME === undefined && needsHome(command)) {
    remarks.push("cron started it in its user's home; here in a new folder: write full paths");
  }
  const paths = pathsOfCommand(hideSecrets(command).text);
  if (paths.length > 0 && !imageGiven) remarks.push(`it uses ${listed(paths)} of its machine`);
  remarks.push(
    imageGiven
      ? `it runs in ${image}, which must contain its dependencies`
      : "a raw-exec node runs it on the host as the agent's user, or as an unprivileged\n" +
          "user if the agent is root. Other engines need an image",
  );
  return remarks;
}

const MOST_PATHS = 5;

function listed(paths: readonly string[]): string {
  const rest = paths.length - MOST_PATHS;
  return paths.slice(0, MOST_PATHS).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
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
    const help = "remove the seconds and the year; to run more than once a minute, use a loop";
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
