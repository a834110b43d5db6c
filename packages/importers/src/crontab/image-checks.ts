// Why a line would do something else in an image than on its machine, without failing.
import { hideSecrets, isPathWithin } from "@mesh/input";
import type { Draft, Obstacle } from "../model/draft.ts";
import type { HostMount } from "../model/entry.ts";
import { folderOf, isSystemPath } from "../model/paths.ts";
import { dataPaths, usesLocalServer } from "../shell/needs.ts";
import { anyOf, MAX_COMMAND, OPTIONS, program } from "../shell/programs.ts";
import { locksOf } from "./flock.ts";
import type { CronCommand } from "./process.ts";

const ON_HOST = "run it on its host, with --on and without --image";

const RULES: readonly (Obstacle & {
  readonly test: (command: string, settings: object) => boolean;
})[] = [
  {
    test: (command) => GUARD.test(command) && /\|\||;|\bexit\b/.test(command),
    message: "it has a guard, so it can succeed without its work if the image lacks something",
    accept: "guard",
  },
  {
    test: (command) => /\/run\/systemd\/system|\bsd_booted\b/.test(command),
    message: "it does nothing under systemd, whose timer has this work, but would run in an image",
    accept: "systemd",
  },
  {
    test: (command, settings) => HOST_PROGRAMS.test(command) || usesLocalServer(command, settings),
    message: "it uses a service or the processes of its machine, which a container cannot reach",
    accept: "host",
  },
  {
    test: (command) => command.length >= MAX_COMMAND,
    message: "it is too long to check for what it needs of its machine",
    accept: "length",
  },
];

const HOST_PROGRAMS = anyOf(
  program("at|batch|systemd-run|systemctl|service|screen|tmux|reboot|shutdown"),
  program(`(?:docker|podman|docker-compose)${OPTIONS}(?:exec|run|restart|start|up|prune)`),
);

const GUARD = anyOf(
  program(String.raw`test|\[\[?|command\s+-[vV]|which|type|hash|if|case|mountpoint|on_ac_power`),
);

interface ImageContext {
  readonly folders: readonly HostMount[];
  readonly users: readonly string[];
}

/** Leaves a line out for all that it needs of its machine and does not get. */
export function checkInImage(line: CronCommand, context: ImageContext, draft: Draft): void {
  const { user, settings, rules } = line;
  const command = hideSecrets(withSettings(line.command, settings), "script", "$SECRET");
  for (const { test, ...obstacle } of RULES)
    if (test(command, settings)) draft.leaveOut({ ...obstacle, help: ON_HOST });
  if (user === undefined && /\$\{?(?:LOGNAME|USER)\b|\bwhoami\b/.test(command)) {
    const message = "it uses the name of its user, which the crontab does not give";
    draft.leaveOut({ message, help: "give it", options: ["--user <name>"], accept: "user" });
  }
  const usesHome = USES_HOME.test(command) || (rules.startsAtHome && hasRelativePath(command));
  if (usesHome && settings.HOME === undefined) {
    // The variable applies to every line that is imported.
    const selection = context.users.length > 1 ? [`--user ${user}`] : [];
    const home = user === "root" ? "/root" : `/home/${user ?? "<user>"}`;
    draft.leaveOut({
      message: "it uses relative paths or ~, which lead to its user's home",
      help: "name that home, and say whether it is the image's or the host's",
      options: [...selection, `--env HOME=${home}`, folderChoice(home)],
      accept: "home",
    });
  }
  const locks = locksOf(command).map(({ file }) => file);
  for (const path of [
    ...dataPaths(command),
    ...(usesHome && settings.HOME ? [settings.HOME] : []),
  ]) {
    if (locks.includes(path) || path.startsWith("/run/systemd/")) continue;
    if (context.folders.some(({ target }) => isPathWithin(path, target))) continue;
    const isFile =
      /[^/]\.[a-z]\w*$/i.test(path) || new RegExp(`>\\s*${escaped(path)}`).test(command);
    const folder = isFile && !path.startsWith("/etc/") ? folderOf(path) : path;
    draft.leaveOut({
      message: `it would see the image's ${path}, and lose what it writes there`,
      ...(isSystemPath(folder)
        ? { help: ON_HOST }
        : { help: WHOSE, options: [folderChoice(folder)] }),
      accept: path,
    });
  }
}

const WHOSE = "accept a folder of the image, such as its code; mount one of the host or a volume";

/** Only the user knows whether the image has its own files there, which a mount would hide. */
const folderChoice = (folder: string): string =>
  // The host's whole /etc would replace the image's accounts and certificates.
  folder.startsWith("/etc/")
    ? `<--accept ${folder}|--folder ${folder}:ro>`
    : `<--accept|--folder> ${folder}`;

const USES_HOME = /(?:^|[\s=;&|(<>"'`:])~(?:[/\s]|$)|\$\{?HOME\b/;

/** Whether a command uses its working directory before any `cd /…`. */
function hasRelativePath(command: string): boolean {
  const [before = ""] = command.split(/\bcd\s+["']?\//, 1);
  const rest = before
    .replace(/\s(?:-C\s*|--directory[= ])["']?\/[^;&|<>]*/g, "")
    .replace(/\s(?:-i?name|--exclude|--include|-h|--host)[= ]\S+/g, "")
    // What follows a substitution continues its word, as in `/backups/$(date).tgz`.
    .replace(/(\$\([^()]*\)|`[^`]*`)[^\s;&|<>]+/g, "$1");
  return USES_FOLDER.test(rest);
}

const USES_FOLDER = anyOf(
  // A redirection, a word with a slash or an extension, and the plain argument of a file tool.
  String.raw`[<>]\s*["']?[\w.]`,
  String.raw`(?:^|[\s=;&|("'\`])(?:(?!-)[\w.*-]+/|\.{1,2}(?![^\s;&|)])|\*)`,
  String.raw`(?:^|[\s=;&|("'\`])[\w*-]*\.[a-zA-Z$][^\s:@]*(?!\S)`,
  `${program("cd|touch|mkdir|rm|cp|mv|ln|cat|tee|find|ls|rsync|zip|gzip")}(?:\\s+-\\S+)*\\s+\\w`,
  // These write to the working directory unless they are told otherwise.
  `${program("wget")}(?![^;&|]*\\s(?:-\\w*[OP]|--(?:output-doc|spider|directory)))`,
  `${program("curl")}${OPTIONS}(?:-\\w*O|-\\w*o\\s+\\w)`,
  `${program("tar")}\\s+-?\\w*f\\s+\\w`,
);

/** The path as a pattern that ends with its word. */
const escaped = (path: string): string => `${RegExp.escape(path)}(?![^\\s;&|)])`;

/** The line with the values of its settings in place of their variables. */
export function withSettings(command: string, settings: CronCommand["settings"]): string {
  return command
    .slice(0, MAX_COMMAND)
    .replace(/\$\{(\w+)\}|\$(\w+)/g, (whole, braced?: string, plain?: string) => {
      const name = braced ?? plain ?? "";
      const isSet = name !== "PATH" && Object.hasOwn(settings, name);
      return isSet ? (settings[name] as string).slice(0, 500) : whole;
    })
    .slice(0, MAX_COMMAND);
}
