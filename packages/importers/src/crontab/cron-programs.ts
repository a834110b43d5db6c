// The programs that read crontabs disagree about `%`, `\\` and `CRON_TZ`.
import { convertTimings, type TimingLine } from "@mesh/cron/crontab";
import type { Draft } from "../model/draft.ts";
import { readCharacters } from "../shell/words.ts";

export const CRON_PROGRAMS = ["debian", "cronie", "busybox", "supercronic"] as const;
export type CronProgram = (typeof CRON_PROGRAMS)[number];

/** The program that the standard header of a crontab shows. */
export function programOf(text: string): CronProgram | undefined {
  if (/^# (?:Edit this file to introduce tasks|\/etc\/crontab: system-wide crontab)/m.test(text))
    return "debian";
  return /^# For details see man 4 crontabs/m.test(text) ? "cronie" : undefined;
}

/** A character that takes the place of `%` while the lines are read, so that offsets hold. */
const PERCENT = "\uffff";

/** The lines as the program reads them. Without one, they are read as cronie does. */
export function readLines(
  text: string,
  { cron, userColumn }: { readonly cron: CronProgram | undefined; readonly userColumn: boolean },
): readonly TimingLine[] {
  const options = { dialect: "vixie", userColumn } as const;
  if (cron === "debian") {
    // Any other name of the same length makes the setting an ordinary variable.
    const lines = convertTimings(text.replace(/^([ \t]*)CRON_TZ(?=\s*=)/gm, "$1MAIL_TZ"), options);
    return lines.map(({ environment: { MAIL_TZ: _zone, ...environment } = {}, ...line }) => {
      const command = line.command?.replaceAll("\\\\", "\\");
      return { ...line, environment, ...(command && { command }) };
    });
  }
  if (cron !== "busybox" && cron !== "supercronic") return convertTimings(text, options);
  const hidden = text.replace(/^[ \t]*[\d*@].*/gm, (line) => line.replaceAll("%", PERCENT));
  return convertTimings(hidden, options).map(({ command, ...line }) => {
    return { ...line, ...(command && { command: command.replaceAll(PERCENT, "%") }) };
  });
}

/** Leaves out a line whose command depends on the program, which is not known. */
export function checkAmbiguity({ command = "", input, user }: TimingLine, draft: Draft): void {
  if (command.includes("\\\\")) {
    draft.leaveOut({
      message: "Debian's cron passes one backslash for \\\\, and other programs pass both",
      help: "name the program that ran it",
      options: [`--cron <${CRON_PROGRAMS.join("|")}>`],
    });
  }
  // Only Vixie's descendants have a user column.
  if (input === undefined || user !== undefined) return;
  const isCut = readCharacters(command).at(-1)?.depth !== 0 || /(?:\+|:\/\/)\S*$/.test(command);
  if (!isCut) return;
  draft.leaveOut({
    message: "% ends the command under Debian's cron and cronie, but seems to be a part of it",
    help: "write \\%, or name the program that ran it",
    options: [`--cron <${CRON_PROGRAMS.join("|")}>`],
  });
}
