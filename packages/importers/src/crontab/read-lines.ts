// `@mesh/cron` reads a crontab as cronie does. This corrects its lines for the other programs.
import { convertTimings, type TimingLine } from "@mesh/cron/crontab";
import { CRON_RULES, type CronProgram } from "./cron-programs.ts";

export interface Line extends TimingLine {
  /** The settings above it, whether or not its program gives them to it. */
  readonly written: Readonly<Record<string, string>>;
}

// These replace `%` and `CRON_TZ` while the text is read. They are as long, so that offsets hold.
const [PERCENT, NO_ZONE] = ["\uffff", "MAIL_TZ"];

/** The lines as the program reads them. */
export function readLines(text: string, cron: CronProgram, userColumn: boolean): readonly Line[] {
  const { isVixie, readsZone, settings } = CRON_RULES[cron];
  let masked = readsZone ? text : text.replace(/^([ \t]*)CRON_TZ(?=\s*=)/gm, `$1${NO_ZONE}`);
  if (!isVixie) masked = masked.replace(/^[ \t]*[\d*@].*/gm, (all) => all.replaceAll("%", PERCENT));
  const end = settings === "file" ? read(`${masked}\n@daily a`).at(-1) : undefined;
  return read(masked, userColumn).flatMap((line): Line | [] => {
    const { [NO_ZONE]: _zone, ...written } = line.environment ?? {};
    const unmasked = line.command?.replaceAll(PERCENT, "%");
    const command = cron === "debian" ? unmasked?.replaceAll("\\\\", "\\") : unmasked;
    const own = { ...line, written, environment: written, ...(command && { command }) };
    if (isVixie) return own;
    // The warnings about a setting describe Vixie's cron.
    if (line.schedule === undefined) return line.notes.some(isError) ? own : [];
    if (end === undefined) {
      const environment = Object.entries(written).filter(([name]) =>
        /^(?:SHELL|MAILTO)$/.test(name),
      );
      return {
        ...withDays(own, cron),
        environment: Object.fromEntries(environment),
        dst: "Literal",
      };
    }
    const { timeZone: _above, ...rest } = withDays(own, cron);
    const { timeZone, environment } = end;
    return {
      ...rest,
      ...(timeZone && { timeZone }),
      environment: { ...environment, ...(timeZone && { CRON_TZ: timeZone }) },
      dst: "Once",
      notes: rest.notes.some(isError) ? rest.notes : [...rest.notes, ...errorsOf(end)],
    };
  });
}

/** The line with day fields that select, under cronie, the days that its own program selects. */
function withDays(line: Line, cron: CronProgram): Line {
  const fields = line.schedule?.split(/\s+/) ?? [];
  let [minute, hour, date = "*", month, weekday = "*"] = fields;
  if (cron === "busybox") {
    // BusyBox counts days from 0, and looks at a field's values to see whether it is restricted.
    date = date.replace(/^\*\/0*1$/, "*").replace(/^\*\/(\d+)$/, "$1-31/$1");
    const days = read(`0 0 * * ${weekday} a`)[0]?.expressions[0]?.dayOfWeek;
    if (date !== "*" && days?.length === 7) weekday = "*";
  }
  if (date !== "*" && weekday !== "*")
    [date, weekday] = [date.replace("*/", "1-31/"), weekday.replace("*/", "0-6/")];
  const schedule = [minute, hour, date, month, weekday].join(" ");
  const isInvalid = line.notes.some((note) => isError(note) && note.code !== "crontab.never");
  if (fields.length < 5 || isInvalid || schedule === fields.join(" ")) return line;
  const [again = line] = read(`${schedule} a`);
  const notes = again.notes.some(isError) ? errorsOf(again) : again.notes;
  return { ...line, schedule, expressions: again.expressions, timings: again.timings, notes };
}

const read = (text: string, userColumn = false): readonly TimingLine[] =>
  convertTimings(text, { dialect: "vixie", userColumn });

export const isError = ({ severity }: Note): boolean => severity === "error";

/** The errors of a line that is not in the crontab, so without their place in it. */
const errorsOf = ({ notes }: TimingLine): readonly Note[] =>
  notes.filter(isError).map(({ range: _range, ...note }) => note);

type Note = TimingLine["notes"][number];
