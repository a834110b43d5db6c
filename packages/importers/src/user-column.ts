// Nothing in a crontab's syntax says whether the word after a schedule is a user or a program.
// Clear evidence decides, and the remaining doubt is reported.
import { convertCrontab } from "@mesh/cron/crontab";
import { isKnownProgram } from "./host-command.ts";

/** Common accounts whose names nobody schedules as a program. */
const ACCOUNT =
  /^(?:root|nobody|www(?:-data|run)?|apache|postgres|munin|ubuntu|ec2-user|vagrant|pi|_\w+)$/;

/** Whether the lines of a crontab name a user, inferred from its path, its header and its lines. */
export function hasUserColumn(text: string, path = ""): boolean {
  const users = convertCrontab(text, { dialect: "vixie" }).flatMap(({ command }) =>
    command === undefined ? [] : [possibleUser(command)],
  );
  if (/^\/etc\/(?:crontab$|cron\.d\/)/.test(path)) return true;
  if (users.includes(undefined)) return false;
  if (users.some((user = "") => ACCOUNT.test(user))) return true;
  if (users.some((user = "") => isKnownProgram(user))) return false;
  return (
    /(?:^|\/)(?:etc\/crontab$|cron\.d\/)/.test(path) ||
    /^#.*\buser(?:-?name)?[ \t]+command\b/im.test(text)
  );
}

/** The first word of a command, if it could as well be a user. */
export function doubtfulUser(command: string): string | undefined {
  const user = possibleUser(command);
  if (user === undefined || !isKnownProgram(user)) return user;
  // Node.js images have an account with the name of the program.
  return /^node\s+(?:cd|node|np[mx]|yarn|\S*\/bin\/\w+)\s/.test(command) ? user : undefined;
}

/** Whether an account can have this name. */
export function isUserName(word: string): boolean {
  return /^\w[\w.@-]*\$?$/.test(word);
}

function possibleUser(command: string): string | undefined {
  const [, word = ""] = /^(\S+)\s+(?![\s<>|&;-]|\d>|\w+:\/\/|$)/.exec(command) ?? [];
  return isUserName(word) ? word : undefined;
}
