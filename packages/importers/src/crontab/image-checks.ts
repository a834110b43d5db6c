// Why a line would do something else in an image than on its machine, without failing.
import { hideSecrets, isPathWithin } from "@mesh/input";
import type { Draft, Obstacle } from "../model/draft.ts";
import type { HostMount } from "../model/entry.ts";
import { folderOf, isSystemPath } from "../model/paths.ts";
import { dataPaths, usesLocalServer } from "../shell/needs.ts";
import { anyOf, MAX_COMMAND, OPTIONS, program } from "../shell/programs.ts";
import type { CronCommand } from "./process.ts";
import { canSkip, needsHome, USES_NAME } from "./user-dependence.ts";

const ON_HOST = "run it on its host, with --on and without --image";

const RULES: readonly (Obstacle & {
  readonly test: (command: string, settings: object) => boolean;
})[] = [
  {
    test: canSkip,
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

/** What a line in an image is checked against. */
export interface ImageContext {
  readonly folders: readonly HostMount[];
  /** Files that a concurrency policy replaces. */
  readonly locks: readonly string[];
  /** Whether its cron started it in the user's home, and not in the image's working directory. */
  readonly startsAtHome: boolean;
  readonly hasSeveralUsers: boolean;
}

/** Leaves a line out for all that it needs of its machine and does not get. */
export function checkInImage(line: CronCommand, context: ImageContext, draft: Draft): void {
  const command = hideSecrets(withSettings(line), "script", "$SECRET");
  for (const { test, ...obstacle } of RULES)
    if (test(command, line.settings)) draft.leaveOut({ ...obstacle, help: ON_HOST });
  if (line.user === undefined && USES_NAME.test(command)) {
    const message = "it uses the name of its user, which the crontab does not give";
    draft.leaveOut({ message, help: "give it", options: ["--user <name>"], accept: "user" });
  }
  const { HOME } = line.settings;
  const usesHome = needsHome(command);
  if (usesHome && HOME === undefined && context.startsAtHome) {
    // The variable applies to every line that is imported.
    const selection = context.hasSeveralUsers ? [`--user ${line.user}`] : [];
    const home = line.user === "root" ? "/root" : `/home/${line.user ?? "<user>"}`;
    draft.leaveOut({
      message: "it uses relative paths or ~, which lead to its user's home, and not into the image",
      help: "name and mount that home",
      options: [...selection, `--env HOME=${home}`, `--folder ${home}`],
      accept: "home",
    });
  }
  for (const path of [...dataPaths(command), ...(usesHome && HOME ? [HOME] : [])]) {
    if (context.locks.includes(path) || path.startsWith("/run/systemd/")) continue;
    if (context.folders.some(({ target }) => isPathWithin(path, target))) continue;
    const isFile =
      /[^/]\.[a-z]\w*$/i.test(path) || new RegExp(`>\\s*${escaped(path)}`).test(command);
    // The host's whole /etc would replace the image's accounts and certificates.
    const isSetting = path.startsWith("/etc/");
    const folder = isSetting ? `${path}:ro` : isFile ? folderOf(path) : path;
    draft.leaveOut({
      message: `it would see the image's ${path}, not the host's, and lose what it writes there`,
      ...(isSystemPath(folder)
        ? { help: ON_HOST }
        : { help: "mount the host's folder", options: [`--folder ${folder}`] }),
      accept: path,
    });
  }
}

/** The path as a pattern that ends with its word. */
const escaped = (path: string): string => `${RegExp.escape(path)}(?![^\\s;&|)])`;

/** The line with the values of its settings in place of their variables. */
export function withSettings({
  command,
  settings,
}: Pick<CronCommand, "command" | "settings">): string {
  return command
    .slice(0, MAX_COMMAND)
    .replace(/\$\{(\w+)\}|\$(\w+)/g, (whole, braced?: string, plain?: string) => {
      const name = braced ?? plain ?? "";
      const isSet = name !== "PATH" && Object.hasOwn(settings, name);
      return isSet ? (settings[name] as string).slice(0, 500) : whole;
    })
    .slice(0, MAX_COMMAND);
}
