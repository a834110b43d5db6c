import type { Timing } from "../timing/timing.ts";
import { type CrontabOptions, convertCrontab } from "./convert.ts";
import type { CrontabLine } from "./lines.ts";

/** A converted schedule: five strict fields, with the timing fields for what they cannot say. */
export type ConvertedTiming = Pick<Timing, "everySeconds" | "monthlyPosition"> & {
  /** Empty with `everySeconds`. */
  readonly schedule: string;
};

/** A line of {@link convertTimings}. Its `expressions` are empty if it needs a timing field. */
export interface TimingLine extends CrontabLine {
  /** The timings that together replace the line, one for each schedule. Empty after an error. */
  readonly timings: readonly ConvertedTiming[];
}

/**
 * Like {@link convertCrontab}, but `@every 90s` becomes `everySeconds`, and `L`, `L-2`, `LW` and
 * `5L` become `monthlyPosition`.
 */
export function convertTimings(
  text: string,
  options: CrontabOptions & { readonly dialect: "vixie" | "kubernetes" },
): readonly TimingLine[] {
  const lines = convertCrontab(text, options);
  const source = text.split("\n");
  const extracted = new Map(
    lines
      .filter(({ notes }) => notes.some(({ severity }) => severity === "error"))
      .map(({ line }) => [line, extractTiming(source[line - 1] ?? "")]),
  );
  // The whole text is converted again, because a line depends on the settings above it.
  const rewritten = source.map((line, i) => extracted.get(i + 1)?.text ?? line).join("\n");
  const retried = rewritten === text ? lines : convertCrontab(rewritten, options);
  return lines.map((line, i): TimingLine => {
    const found = extracted.get(line.line);
    const plain = retried[i];
    if (found === undefined || plain?.expressions[0] === undefined) {
      return { ...line, timings: line.expressions.map(({ source }) => ({ schedule: source })) };
    }
    const note = {
      code: "crontab.rewritten",
      severity: "warning",
      message: found.message,
      help: "check the next start times",
    } as const;
    const timings = [{ schedule: plain.expressions[0].source, ...found.fields }];
    return {
      ...plain,
      schedule: line.schedule ?? "",
      expressions: [],
      timings,
      notes: [note, ...plain.notes],
    };
  });
}

/** A line with five plain fields, and the timing fields that replace what was taken out. */
interface Extracted {
  readonly text: string;
  readonly fields: Partial<ConvertedTiming>;
  readonly message: string;
}

/**
 * Rewrites a line whose schedule has `@every` or `L` as five plain fields and the timing fields
 * that replace them. `undefined` if the line has neither.
 */
function extractTiming(line: string): Extracted | undefined {
  const [zone = ""] = /^\s*(?:(?:CRON_)?TZ=\S+\s+)?/.exec(line) ?? [];
  const rest = line.slice(zone.length);
  const found = extractInterval(rest) ?? extractPosition(rest);
  return found && { ...found, text: zone + found.text };
}

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 };

function extractInterval(line: string): Extracted | undefined {
  const [every, duration = ""] =
    /^@every\s+((?:\d+(?:\.\d+)?(?:ms|s|m|h))+)(?!\S)/.exec(line) ?? [];
  let ms = 0;
  for (const [, count, unit = ""] of duration.matchAll(/([\d.]+)(ms|s|m|h)/g)) {
    ms += Number(count) * (UNIT_MS[unit] ?? 0);
  }
  const everySeconds = Math.round(ms) / 1000;
  if (every === undefined || !Number.isInteger(everySeconds) || everySeconds < 1) return undefined;
  return {
    text: `* * * * *${line.slice(every.length)}`,
    fields: { schedule: "", everySeconds },
    message: `${every} becomes everySeconds: ${everySeconds}, counted from the Unix epoch`,
  };
}

function extractPosition(line: string): Extracted | undefined {
  const [five = "", time, date = "", month, weekday = ""] =
    /^(\S+\s+\S+)\s+(\S+)\s+(\S+)\s+(\S+)/.exec(line) ?? [];
  const converted = (source: string, weekdays: string, monthlyPosition: number): Extracted => ({
    text: `${time} * ${month} ${weekdays}${line.slice(five.length)}`,
    fields: { monthlyPosition },
    message: `${source} becomes monthlyPosition: ${monthlyPosition}`,
  });
  const [, day] = /^([0-7]|[a-z]{3})L$/i.exec(weekday) ?? [];
  // Convert `5L` only with `*` as the date: a `?` suggests Quartz, whose weekday numbers differ.
  if (day !== undefined && date === "*") return converted(weekday, day, -1);
  if (weekday !== "*" && weekday !== "?") return undefined;
  if (/^LW$/i.test(date)) return converted(date, "1-5", -1);
  const [last, before = 0] = /^L(?:-([12]?\d|30))?$/i.exec(date) ?? [];
  return last === undefined ? undefined : converted(date, "*", -1 - Number(before));
}
