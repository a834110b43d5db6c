// The rules of each program that reads crontabs, as its source has them.
import type { TimingLine } from "@mesh/cron/crontab";
import type { Draft } from "../model/draft.ts";
import { readCharacters } from "../shell/words.ts";

export const CRON_PROGRAMS = ["debian", "cronie", "busybox", "supercronic"] as const;
export type CronProgram = (typeof CRON_PROGRAMS)[number];

export interface CronRules {
  /**
   * Whether it descends from Vixie's cron. The others have no user column, PAM session or special
   * `%`, take a step for a restricted day field, and skip a line that is still running.
   */
  readonly isVixie: boolean;
  /** Which settings reach a line: those above it, the last of the whole file, or only its shell. */
  readonly settings: "above" | "file" | "shell";
  readonly readsZone: boolean;
  readonly startsAtHome: boolean;
  /** Whether it sets `USER` beside `LOGNAME`. */
  readonly setsUser: boolean;
  /** Rare forms that it reads in its own way, and for which a line is left out. */
  readonly refused?: readonly Refusal[];
}

/** A pattern for a line with single spaces, why it is left out, and what to write instead. */
type Refusal = readonly [RegExp, string, string];

const STAR_IN_LIST: Refusal = [
  /^[\d*](?:\S*\s+){2}(?:\S+\s+\S+\s+)?\S*(?:\*\S*,|,\*)/,
  "cron programs disagree about * in a list of days",
  "write * alone, or list the days",
];

const BUSYBOX: readonly Refusal[] = [
  STAR_IN_LIST,
  [/^[\d*](?:\S*\s+){4}\S*7/, "BusyBox takes weekday 7 for every day", "write 0 for Sunday"],
  [
    /^(?:-|@every|[\d*](?:\S*\s+){2}(?:L|\S+\s+\S+\s+\S+L\s))/i,
    "BusyBox has no L, @every or leading -",
    "write five plain fields",
  ],
  [
    /^(?=[^@].*#)(?!(?:[^#'"\\]|'[^'#]*'|"[^"#]*"|\\[^#])*\s#)/,
    "BusyBox ends the command at #, even in a word or in quotes",
    "move the command into a script",
  ],
];

const SUPERCRONIC: readonly Refusal[] = [
  STAR_IN_LIST,
  [
    /^[\d*](?:\S*\s+){4}\S*-(?:0?[07]|sun)/i,
    "supercronic cannot end a range of weekdays on Sunday",
    "list Sunday apart, as in 5-6,0",
  ],
  [
    /^[\d*](?:\S*\s+){5}(?:(?:[\d,/#-]|sun|mon|tue|wed|thu|fri|sat)l?)+\s+[*\d]/i,
    "supercronic may read seconds and a year here",
    "write five fields, and the command with its path",
  ],
];

const VIXIE = { isVixie: true, settings: "above", startsAtHome: true } as const;
const OTHER = { isVixie: false, setsUser: true } as const;

/** A program that is not known is read as cronie. */
export const CRON_RULES: Readonly<Record<CronProgram, CronRules>> = {
  debian: { ...VIXIE, readsZone: false, setsUser: false },
  cronie: { ...VIXIE, readsZone: true, setsUser: true },
  busybox: { ...OTHER, settings: "shell", readsZone: false, startsAtHome: true, refused: BUSYBOX },
  supercronic: {
    ...OTHER,
    settings: "file",
    readsZone: true,
    startsAtHome: false,
    refused: SUPERCRONIC,
  },
};

/** The program that the standard header or the path of a crontab shows. */
export function programOf(text: string, path = "", image?: string): CronProgram | undefined {
  if (path.startsWith("/etc/crontabs/")) return "busybox";
  if (/^# (?:Edit this file to introduce tasks|\/etc\/crontab: system-wide crontab)/m.test(text))
    return "debian";
  // In an image, supercronic often runs a copy of Alpine's crontab.
  if (/^# do daily\/weekly\/monthly maintenance/m.test(text) && !image) return "busybox";
  return /^# For details see man 4 crontabs/m.test(text) ? "cronie" : undefined;
}

interface Crontab {
  readonly cron?: CronProgram | undefined;
  /** Its lines, trimmed. */
  readonly source: readonly string[];
  readonly image?: string | undefined;
}

/** Leaves out a line that its program reads in its own way, or that needs its program's name. */
export function checkProgram(line: TimingLine, crontab: Crontab, draft: Draft): void {
  const { cron, source } = crontab;
  if (cron === undefined) {
    const [message, options] = [doubtOf(line, crontab), [`--cron <${CRON_PROGRAMS.join("|")}>`]];
    if (message) draft.leaveOut({ message, help: "name the program that ran it", options });
    return;
  }
  const { refused = [], isVixie } = CRON_RULES[cron];
  const [above = "", text = ""] = [source[line.line - 2], source[line.line - 1]];
  for (const [pattern, message, help] of refused)
    if (pattern.test(text.replace(/\s+/g, " "))) draft.leaveOut({ message, help });
  if (cron === "busybox" && [above, text].some((one) => one.endsWith("\\")))
    draft.leaveOut({ message: "BusyBox joins lines at a backslash", help: "write one line" });
  if (!isVixie && line.timings.length > 1) {
    const message = "its two day fields need two CronJobs, whose runs can overlap";
    draft.leaveOut({ message, help: "write * in one of them", accept: "overlap" });
  }
}

/** Why a line cannot be imported without the name of its program. */
function doubtOf(line: TimingLine, { image }: Crontab): string | false {
  const { command = "", input, user, timeZone } = line;
  if (command.includes("\\\\"))
    return "Debian's cron passes one backslash for \\\\, and other programs pass both";
  if (timeZone !== undefined) return "Debian's cron and BusyBox ignore CRON_TZ, and others use it";
  // Only Vixie's descendants have a user column.
  if (user !== undefined) return false;
  const isCut = readCharacters(command).at(-1)?.depth !== 0 || /(?:\+|:\/\/)\S*$/.test(command);
  if (input !== undefined && isCut)
    return "Debian's cron and cronie end the command at a % that is not written \\%";
  return image !== undefined && "the cron programs of images differ in overlaps, settings and days";
}
