import { admitSchedule, describeTiming, isTimeZone, type Timetable, timetable } from "@mesh/cron";
import { FOREVER, type Mark, type ScheduleRow } from "@mesh/views";
import { DAY, dateTime, HOUR, MINUTE, SECOND } from "./times.ts";

type Spec = ScheduleRow["spec"];
type TimedRow = Pick<ScheduleRow, "spec" | "nextAt" | "nextRunAt"> &
  Partial<Pick<ScheduleRow, "waitsForRun">>;

interface Timing {
  words(): string;
  /** When the next run starts. Undefined if it is not known, and `idle` then says why. */
  readonly next: number | undefined;
  readonly idle: "suspended" | "allPaused" | "waiting" | "ended" | undefined;
  /** The next occurrences for which a run will be created. */
  upcoming(limit: number): readonly number[];
  marks(span: Span): readonly Drawn[];
}

/** Occurrences within one step of a timeline share a mark. In the last hour, a step is 15 s. */
export const TIMELINE_STEPS = 280;

/**
 * A schedule's description and its future occurrences, computed as the server does. None counts
 * before `pausedUntil`, the end of a pause of all schedules.
 */
export function timingOf(row: TimedRow, now: number, pausedUntil = 0): Timing {
  const { spec, waitsForRun } = row;
  const after = Math.max(now, pausedUntil - 1);
  const times = timetableOf(row);
  const isStopped = spec.suspended || pausedUntil === FOREVER;
  // Without a timetable, only the server's next run is known.
  const known = [Date.parse(row.nextRunAt ?? row.nextAt ?? "")].filter((at) => at > after);
  const first = isStopped ? undefined : times ? times.first(after) : known[0];
  const reasons = {
    ended: times !== undefined && times.first(now) === undefined && !waitsForRun,
    suspended: spec.suspended,
    allPaused: first === undefined && pausedUntil > now,
    waiting: waitsForRun && (spec.concurrencyPolicy ?? "Allow") !== "Allow",
  };
  const idle = (Object.keys(reasons) as (keyof typeof reasons)[]).find((name) => reasons[name]);
  return {
    words: () => describe(spec),
    next: idle === undefined ? first : undefined,
    idle,
    upcoming: (limit) =>
      first === undefined ? [] : (times?.between(after, first + UPCOMING_MS, limit) ?? known),
    marks: (span) => (times && !isStopped ? upcomingMarks(times, spec, span, after) : []),
  };
}

const UPCOMING_MS = 400 * DAY;

/** Undefined if the browser does not know the zone, or has other data for it than the server. */
function timetableOf({ spec, nextRunAt = "" }: TimedRow): Timetable | undefined {
  try {
    const times = timetable(spec);
    const known = Date.parse(nextRunAt);
    return known > 0 && times.first(known - 1) !== known ? undefined : times;
  } catch {
    return undefined;
  }
}

/** Whether occurrences can fall between whole minutes. */
export function needsSeconds(spec: Spec): boolean {
  const { everySeconds, startAt } = spec;
  if (everySeconds === undefined) return secondsOf(spec).at(-1) !== 0;
  return everySeconds % 60 !== 0 || (startAt !== undefined && Date.parse(startAt) % MINUTE !== 0);
}

/** The seconds of each matching minute at which an expression occurs. */
function secondsOf({ schedule, dialect }: Spec): readonly number[] {
  try {
    const admitted = dialect && admitSchedule(schedule, { dialect });
    return admitted?.ok ? admitted.value.seconds : [0];
  } catch {
    // A newer release may have stored a dialect that this one does not know.
    return [0];
  }
}

/** The zone of the times and dates in a description. A plain interval has none. */
export function describedZone(spec: Spec): string | undefined {
  const { schedule, excludedDates, startAt, endAt, timezone = "UTC" } = spec;
  return schedule || excludedDates?.length || startAt || endAt ? timezone : undefined;
}

function describe(spec: Spec): string {
  const { timezone = "UTC", monthlyPosition } = spec;
  const local = (at: string | undefined) =>
    at && isTimeZone(timezone) ? dateTime(Date.parse(at), timezone) : at;
  const text = describeTiming({ ...spec, startAt: local(spec.startAt), endAt: local(spec.endAt) });
  if (monthlyPosition !== undefined) return text;
  return text.replace(/^every/, "Every").replace(/^At (?=[\d:]+ every day(?:$|,))/, "");
}

function upcomingMarks(times: Timetable, spec: Spec, span: Span, after: number): readonly Drawn[] {
  if (after >= span.to) return [];
  const stepMs = Math.ceil((span.to - span.from) / TIMELINE_STEPS);
  const marks: Drawn[] = [];
  const limit = Math.ceil(stepMs / MINUTE) * secondsOf(spec).length;
  for (let firstAt = times.first(after, span.to); firstAt !== undefined;) {
    const lastAt = times.last(firstAt, Math.min(span.to, firstAt + stepMs - 1)) ?? firstAt;
    const further =
      spec.everySeconds === undefined
        ? times.between(firstAt, lastAt, limit).length
        : (lastAt - firstAt) / (spec.everySeconds * SECOND);
    marks.push({ kind: "soon", firstAt, lastAt, count: 1 + further });
    firstAt = times.first(lastAt, span.to);
  }
  return marks;
}

/** What a strip shows from its left to its right end. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

/** The last hour and the next ten minutes. It moves once a minute. */
export function lastHour(now: number): Span {
  const minute = now - (now % MINUTE);
  return { from: minute - HOUR, to: minute + 10 * MINUTE };
}

/** A mark, or an occurrence that is to come. */
export type Drawn = Omit<Mark, "kind"> & { readonly kind: Mark["kind"] | "soon" };
