// Nothing in a crontab's syntax says whether the word after a schedule is a user or a program.
// Clear evidence decides, and a line that remains in doubt is left out.
import { convertCrontab } from "@mesh/cron/crontab";
import { isKnownProgram } from "../shell/programs.ts";

/** Common accounts whose names nobody schedules as a program. */
const ACCOUNT =
  /^(?:root|nobody|www(?:-data|run)?|apache|postgres|munin|ubuntu|ec2-user|vagrant|pi|_\w+)$/;

/** Whether the lines of a crontab name a user, inferred from its path, its header and its lines. */
export function hasUserColumn(text: string, path = "", wanted?: string): boolean {
  const users = convertCrontab(text, { dialect: "vixie" }).flatMap(({ command }) =>
    command === undefined ? [] : [possibleUser(command)],
  );
  if (/^\/etc\/(?:crontab$|cron\.d\/)/.test(path)) return true;
  if (users.includes(undefined)) return false;
  if (users.some((user = "") => user === wanted || ACCOUNT.test(user))) return true;
  if (users.some((user = "") => isKnownProgram(user))) return false;
  return (
    /(?:^|\/)(?:etc\/crontab$|cron\.d\/)/.test(path) ||
    /^#.*\buser(?:-?name)?[ \t]+command\b/im.test(text)
  );
}

/** The user whose crontab cron keeps at this path. */
export const ownerAt = (path = ""): string | undefined =>
  /^\/(?:var\/spool\/cron(?:\/crontabs|\/tabs)?|etc\/crontabs)\/([\w.-]+)$/.exec(path)?.[1];

/** Whether each command could as well be a user and a command. */
export function mayHaveUsers(commands: readonly string[]): boolean {
  return commands.every((command) => {
    const user = possibleUser(command);
    const [, next = ""] = command.split(/\s+/);
    const isProgram = isKnownProgram(next) || /^\.?\//.test(next);
    // Node.js images have an account with the name of the program.
    if (user === "node") return /^(?:cd|node|np[mx]|yarn|\S*\/bin\/\w+)$/.test(next);
    return user !== undefined && !isKnownProgram(user) && isProgram;
  });
}

/** Whether an account can have this name. */
export function isUserName(word: string): boolean {
  return /^\w[\w.@-]*\$?$/.test(word);
}

function possibleUser(command: string): string | undefined {
  const [, word = ""] = /^(\S+)\s+(?![\s<>|&;-]|\d>|\w+:\/\/|$)/.exec(command) ?? [];
  return isUserName(word) ? word : undefined;
}
