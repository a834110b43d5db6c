// Whether a line depends on who runs it, and where. The tests read the text of a shell command,
// so they prefer a needless doubt to a missing one.
import { anyOf, MAX_COMMAND, OPTIONS, program } from "../shell/programs.ts";

/** Whether a command could do something else under an account without a name and a home. */
export function dependsOnUser(command: string, hasHome: boolean): boolean {
  const text = command.slice(0, MAX_COMMAND);
  return USES_NAME.test(text) || canSkip(text) || (!hasHome && needsHome(text));
}

const GUARD = anyOf(
  program(String.raw`test|\[\[?|command\s+-[vV]|which|type|hash|if|case`),
  program("mountpoint|on_ac_power|systemctl\\s[^;&|]*is-(?:active|enabled)"),
);

/** Whether a command tests something, and can then succeed without its work. */
export const canSkip = (command: string): boolean =>
  GUARD.test(command) && /\|\||;|\bexit\b/.test(command);

export const USES_NAME: RegExp = anyOf(
  String.raw`\$\{?(?:LOGNAME|USER)\b`,
  program("whoami|id|logname"),
);
const USES_HOME = /(?:^|[\s=;&|(<>"'`:])~(?:[/\s]|$)|\$\{?HOME\b/;
const WORD_START = String.raw`(?:^|[\s=;&|("'\`])`;
const USES_FOLDER = anyOf(
  String.raw`\$\{?PWD\b`,
  program("pwd"),
  // A redirection, a word with a slash or an extension, and the plain argument of a file tool.
  String.raw`[<>]\s*["']?[\w.]`,
  String.raw`${WORD_START}(?:(?!-)[\w.*-]+/|\.{1,2}(?![^\s;&|)])|\*)`,
  String.raw`${WORD_START}[\w*-]*\.[a-zA-Z$][^\s:@]*(?!\S)`,
  `${program("cd|touch|mkdir|rm|cp|mv|ln|cat|tee|find|ls|rsync|zip|gzip")}(?:\\s+-\\S+)*\\s+\\w`,
  // These write to the working directory unless they are told otherwise.
  `${program("wget")}(?![^;&|]*\\s(?:-\\w*[OP]|--(?:output-doc|spider|directory)))`,
  `${program("curl")}${OPTIONS}(?:-\\w*O|-\\w*o\\s+\\w)`,
  `${program("tar")}\\s+-?\\w*f\\s+\\w`,
);

/** Whether a command counts on the folder that it starts in, or on the home of its user. */
export function needsHome(command: string): boolean {
  if (USES_HOME.test(command)) return true;
  const [before = ""] = command.split(/\bcd\s+["']?\//, 1);
  const rest = before
    .replace(/\s(?:-C\s*|--directory[= ])["']?\/[^;&|<>]*/g, "")
    .replace(/\s(?:-i?name|--exclude|--include|-h|--host)[= ]\S+/g, "")
    // What follows a substitution continues its word, as in `/backups/$(date).tgz`.
    .replace(/(\$\([^()]*\)|`[^`]*`)[^\s;&|<>]+/g, "$1");
  return USES_FOLDER.test(rest);
}
