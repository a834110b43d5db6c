// What a line may do differently here although it starts as under cron. The tests read the text
// of a shell command, so they prefer a needless warning to a missing one.
import { hideSecrets, isPathWithin } from "@mesh/input";
import type { CronCommand } from "./cron-process.ts";
import type { HostMount, ImportOptions, RunAs } from "./entry.ts";
import { listPaths, pathsOfCommand } from "./host-command.ts";

/** Where the imported lines run. */
export interface Destination extends ImportOptions {
  /** The host folders that every line gets. */
  readonly folders?: readonly HostMount[] | undefined;
  readonly runAs?: RunAs | undefined;
  /** Whether the crontab's lines name more than one user. */
  readonly hasSeveralUsers?: boolean | undefined;
}

/** Twice the longest command that Debian's cron accepts. It bounds the cost of the patterns. */
export const MAX_COMMAND = 2000;

/** The differences that need a decision. Equal causes have equal texts, which a report merges. */
export function warningsOf(line: CronCommand, to: Destination): readonly string[] {
  const command = hideSecrets(line.command.slice(0, MAX_COMMAND)).text;
  const shown = { ...line, command };
  const rules = RULES.filter(({ pattern }) => pattern.test(command));
  return [
    ...(line.input === undefined ? [] : [INPUT]),
    ...(line.command.length > MAX_COMMAND ? ["it is too long to check: move it to a script"] : []),
    ...pathWarnings(shown, to),
    ...userWarnings(shown, to),
    ...rules.filter(({ applies }) => applies?.(line) ?? true).map(({ warning }) => warning),
  ];
}

const INPUT =
  "% ends the command and the rest is its standard input, as under Vixie cron;\n" +
  "if it belongs to the command, as under supercronic or BusyBox, write \\% and import again";

/** Matches one of the programs where a command starts, also behind a wrapper such as `nice`. */
function program(names: string): string {
  const start = String.raw`(?:^|[;&|({!\`]|-[a-z]*c\s+["']?|\b(?:if|then|else|do|while|until)\s)`;
  const wrappers = "nice|ionice|sudo|env|exec|timeout|flock|nohup|chronic";
  const wrapper = String.raw`(?:(?:\S*/)?(?:${wrappers})\s[^;&|]{0,200}?)?`;
  return String.raw`${start}\s*${wrapper}(?<![\w.-])(?:/[\w/]*/)?(?:${names})(?=[\s;&|)"']|$)`;
}

const anyOf = (...patterns: readonly string[]): RegExp => new RegExp(patterns.join("|"));
const OPTIONS = String.raw`(?:\s+[^\s;&|]+){0,30}?\s+`;

interface Rule {
  readonly pattern: RegExp;
  readonly applies?: (line: CronCommand) => boolean;
  readonly warning: string;
}

export const FINDS_PROCESSES: RegExp = anyOf(program("ps|pgrep|pidof"));

const BACKGROUND = anyOf(
  // `&` ends a command; in an address, a name and `=` follow it.
  String.raw`(?<![&<>|\\])&(?![&>]|[\w.%[\]-]+=)`,
  program(`setsid|disown|daemon|daemonize|start-stop-daemon|ssh${OPTIONS}-[a-zA-Z]*f\\w*`),
);

const RULES: readonly Rule[] = [
  {
    pattern: BACKGROUND,
    applies: ({ hasImage }) => !hasImage,
    warning:
      "it starts work in the background, whose exit code is lost; the run waits for it unless\n" +
      "it has its own session: run work in the foreground, and start a daemon with setsid",
  },
  {
    pattern: BACKGROUND,
    applies: ({ hasImage }) => hasImage,
    warning:
      "it starts work in the background, whose exit code is lost; the run lasts as long as that\n" +
      "work, because nothing outlives a container: run it in the foreground",
  },
  {
    pattern: anyOf(
      program("at|batch|systemd-run|screen|tmux"),
      program(`(?:docker|podman|docker-compose)${OPTIONS}(?:-[it]*d[it]*|--detach)`),
      program(`systemctl${OPTIONS}--no-block`),
    ),
    warning:
      "it hands its work to another service, which a container does not have; on a host, the\n" +
      "run succeeds before the work is done; run the work itself",
  },
  {
    pattern: /\/run\/systemd\/system|\bsd_booted\b/,
    warning:
      "it tests for systemd, where a timer usually does this work: on such a host it does\n" +
      "nothing, and in a container it runs as well as the timer; leave it out, or remove the test",
  },
  {
    pattern: anyOf(
      program(String.raw`test|\[\[?|command\s+-[vV]|which|type|hash|if|case`),
      program("pgrep|pidof|mountpoint|on_ac_power|systemctl\\s[^;&|]*is-(?:active|enabled)"),
    ),
    warning:
      "it has a guard, which can make it do nothing and succeed in a container or as another\n" +
      "user; remove the guard, so that a missing program or file fails the run",
  },
  {
    pattern: anyOf(FINDS_PROCESSES.source, program("pkill|killall")),
    applies: ({ hasImage }) => hasImage,
    warning: "it looks for processes, but sees only its own container; run it on the host instead",
  },
  {
    pattern: /\\\\/,
    warning:
      "the shell gets both backslashes of \\\\, as under cronie; Debian's cron passed only one:\n" +
      "for a crontab from Debian or Ubuntu, write one backslash for each pair in the manifest",
  },
  {
    pattern: /\$\{?USER\b/,
    applies: ({ environment }) => !("USER" in environment),
    warning: "USER names the user here, as under cronie; Debian's cron left it empty",
  },
  {
    pattern: anyOf(`${program("date")}(?!\\s+(?:-u|--utc|\\+%s))`),
    applies: ({ hasImage, environment }) => hasImage && !("TZ" in environment),
    warning:
      "date shows the time of the image, usually UTC: set TZ above the line for another zone",
  },
];

/** The line with the values of its settings in place of their variables. */
export function withSettings({
  command,
  environment,
}: Pick<CronCommand, "command" | "environment">): string {
  return command
    .slice(0, 10_000)
    .replace(/\$\{(\w+)\}|\$(\w+)/g, (whole, braced?: string, plain?: string) => {
      const name = braced ?? plain ?? "";
      const isSet = name !== "PATH" && Object.hasOwn(environment, name);
      return isSet ? (environment[name] as string).slice(0, 500) : whole;
    });
}

/** The root folder as an argument, and a path that leaves the working directory. */
const OUTSIDE = /(?<=[\s="'])(?:\/|\.\.(?:\/[^\s;&|"']*)?)(?=[\s;&|"']|$)/g;

function pathWarnings(line: CronCommand, to: Destination): readonly string[] {
  const command = withSettings(line);
  const outside = to.imageGiven ? (` ${command}`.match(OUTSIDE) ?? []) : [];
  const uncovered = [...new Set([...pathsOfCommand(command), ...outside])].filter(
    (path) => !to.folders?.some(({ target }) => isPathWithin(path, target)),
  );
  if (uncovered.length === 0) return [];
  if (to.imageGiven) {
    return [
      `no --folder covers ${listPaths(uncovered)}: it sees the image's files there, not the\n` +
        "host's, and what it writes there is lost; add --folder PATH[:ro] for each host folder",
    ];
  }
  if (to.placement !== undefined) return [];
  return [
    "it uses files of its machine, but any node may run it, also in a container without them;\n" +
      "select a raw-exec node with --on, or import with --image and --folder",
  ];
}

function userWarnings(line: CronCommand, to: Destination): readonly string[] {
  const { command, user, environment, hasImage } = line;
  const warnings: string[] = [];
  if (user !== undefined && to.runAs === undefined) {
    warnings.push(
      `cron ran it as ${user}; here it runs as the node's user for Jobs, who may lack access:\n` +
        adviceFor(user, hasImage),
    );
  }
  if (to.runAs !== undefined && to.hasSeveralUsers) {
    warnings.push("--run-as gives the lines of several users the same ids: import each user's own");
  }
  if (user === undefined && USES_NAME.test(command)) {
    warnings.push("LOGNAME is the user who runs the Job: name the crontab's user with --user");
  }
  if ("HOME" in environment || !needsHome(command)) return warnings;
  if (hasImage) {
    warnings.push(
      "cron started it in its user's home; here relative paths and ~ lead into the image, and\n" +
        "what it writes there is lost; set HOME above the line, and add that folder with --folder",
    );
  } else if (user === undefined) {
    warnings.push(
      "relative paths and ~ lead to the home of whoever runs the Job, and fail without one;\n" +
        "import with --user, --run-as and --folder, or run a raw-exec agent as the crontab's\n" +
        "user, unless that is root",
    );
  }
  return warnings;
}

/** A root agent runs Jobs unprivileged, unless a folder or user that it offers has other ids. */
function adviceFor(user: string, hasImage: boolean): string {
  if (user === "root" && hasImage) {
    return (
      "add user: root to its jobTemplate, and users: {root: {uid: 0, gid: 0}}\n" +
      "to the offers of an agent that runs as root; it has no capabilities, so chown and su fail"
    );
  }
  if (user === "root") {
    return (
      "import with --run-as 0:0 and --folder /root,\n" +
      "and add the printed offers to an agent that runs as root"
    );
  }
  const withIds = `give the ids of ${user} with --run-as and --folder`;
  return hasImage ? withIds : `${withIds}, or run a raw-exec agent as ${user}`;
}

const USES_NAME = anyOf(String.raw`\$\{?(?:LOGNAME|USER)\b`, program("whoami|id|logname"));
const USES_HOME = /(?:^|[\s=;&|(<>"'`:])~(?:[/\s]|$)|\$\{?HOME\b/;
const WORD_START = String.raw`(?:^|[\s=;&|("'\`])`;
const USES_FOLDER = anyOf(
  String.raw`\$\{?PWD\b`,
  program("pwd"),
  // A redirection, a word with a slash or an extension, and the plain argument of a file tool.
  String.raw`[<>]\s*["']?[\w.]`,
  String.raw`${WORD_START}(?:[\w.*-]+/|\.{1,2}(?![^\s;&|)])|\*)`,
  String.raw`${WORD_START}[\w*-]*\.[a-zA-Z$][^\s:@]*(?!\S)`,
  `${program("cd|touch|mkdir|rm|cp|mv|ln|cat|tee|find|ls|rsync|zip|gzip")}(?:\\s+-\\S+)*\\s+\\w`,
  // These write to the working directory unless they are told otherwise.
  `${program("wget")}(?![^;&|]*\\s(?:-\\w*[OP]|--(?:output-doc|spider|directory)))`,
  `${program("curl")}${OPTIONS}(?:-\\w*O|-\\w*o\\s+\\w)`,
  `${program("tar")}\\s+-?\\w*f\\s+\\w`,
);

/** Whether a command counts on the folder that it starts in, or on the home of its user. */
function needsHome(command: string): boolean {
  if (USES_HOME.test(command)) return true;
  const [before = ""] = command.split(/\bcd\s+["']?\//, 1);
  const rest = before
    .replace(/\s(?:-C\s*|--directory[= ])["']?\/[^;&|<>]*/g, "")
    .replace(/\s(?:-i?name|--exclude|--include)[= ]\S+/g, "")
    // What follows a substitution continues its word, as in `/backups/$(date).tgz`.
    .replace(/(\$\([^()]*\)|`[^`]*`)[^\s;&|<>]+/g, "$1");
  return USES_FOLDER.test(rest);
}
