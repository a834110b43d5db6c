import type { Recurrence, Timing } from "@mesh/cron";
import { checkObject, type When } from "@mesh/input";

/**
 * What to do if an occurrence comes due while a run is active. `Allow`: start the new run as well.
 * `Forbid` and `Queue`: start one run after the other. `Replace`: delete the active runs, and start
 * the new one when they have stopped. `Skip`: do not start the new run. `Supersede`: cancel the
 * active run, wait until it has stopped, and start only the newest one.
 */
export type ConcurrencyPolicy = "Allow" | "Forbid" | "Replace" | "Skip" | "Queue" | "Supersede";

/** Which missed occurrences are still started: all, only the newest, or none. */
export type MissedRuns = "All" | "Latest" | "None";

/**
 * What to do with a time that a clock change skips or repeats. `Literal`: a skipped time does not
 * occur, and a repeated one occurs twice. `Once`: each occurs once, a skipped one right after the
 * change.
 */
export type DaylightSaving = "Literal" | "Once";

/** When a schedule creates runs. What a run does is not part of it. */
export interface ScheduleSpec extends Timing {
  /** A DNS-1123 label of at most 40 characters. The names of the runs begin with it. */
  readonly name: string;
  /** Five cron fields that must all match, or the `dialect`'s syntax. Empty with `everySeconds`. */
  readonly schedule: string;
  /** An IANA name, such as `Europe/Belgrade`; `UTC` if absent. */
  readonly timezone?: string | undefined;
  /** `Once` if absent. An interval has none. */
  readonly dst?: DaylightSaving | undefined;
  /**
   * Delays every run by a stable offset of less than this, at most 86 400.
   * `startingDeadlineSeconds` and `missed: "None"` count from the delayed time.
   */
  readonly spreadSeconds?: number | undefined;
  /** `Allow` if absent. */
  readonly concurrencyPolicy?: ConcurrencyPolicy | undefined;
  /**
   * `All` if absent. With `everySeconds` or several occurrences in a minute it is `Latest`, unless
   * the policy is `Queue`.
   */
  readonly missed?: MissedRuns | undefined;
  /** The maximum number of occurrences in one decision; 100 if absent or not positive. */
  readonly missedScheduleLimit?: number | undefined;
  /** An occurrence that came due longer ago than this is not started. No deadline if absent. */
  readonly startingDeadlineSeconds?: number | undefined;
  readonly suspended?: boolean | undefined;
  /**
   * How many succeeded runs to keep; `failedJobsHistoryLimit` is the same for failed runs. This
   * package only stores both, so delete the older runs yourself.
   */
  readonly successfulJobsHistoryLimit?: number | undefined;
  readonly failedJobsHistoryLimit?: number | undefined;
}

/** A spec as you write it: an interval needs no `schedule`, and a bound can be any time. */
export interface ScheduleInput extends Omit<ScheduleSpec, "schedule" | "startAt" | "endAt"> {
  /** A cron expression. Set either this or `everySeconds`. */
  readonly schedule?: string | undefined;
  /** The inclusive lower bound of occurrences. A string needs a UTC offset. */
  readonly startAt?: When | string | undefined;
  /** The inclusive upper bound of occurrences. A string needs a UTC offset. */
  readonly endAt?: When | string | undefined;
}

export const POLICIES = ["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"] as const;
export const MISSED = ["All", "Latest", "None"] as const;

/** The default of `missedScheduleLimit`. */
export const DEFAULT_LIMIT = 100;
export const MAX_LIMIT = 10_000;
export const MAX_SPREAD_SECONDS = 86_400;
/** The greatest `everyWeeks` and `everyDays`. */
export const MAX_CYCLE = 1_000;
export const MAX_COUNT = 1e9;

/** Whether the policy is `Allow`, the only one under which runs may overlap. */
export const allowsOverlap = (spec: Pick<ScheduleSpec, "concurrencyPolicy">): boolean =>
  (spec.concurrencyPolicy ?? "Allow") === "Allow";

/** The maximum number of occurrences in one decision. */
export function limitOf(spec: ScheduleSpec): number {
  const limit = spec.missedScheduleLimit ?? DEFAULT_LIMIT;
  return limit > 0 ? limit : DEFAULT_LIMIT;
}

/** The default of `missed` for an expression, or for an interval, which has no recurrence. */
export const defaultMissed = (
  policy: ConcurrencyPolicy | undefined,
  recurrence: Recurrence | undefined,
): MissedRuns => (policy === "Queue" || recurrence?.seconds.length === 1 ? "All" : "Latest");

/** Whether the spec has a cycle: `everyWeeks` or `everyDays`, which count from `startAt`. */
export const hasCycle = (spec: Timing): boolean =>
  (spec.everyWeeks ?? spec.everyDays) !== undefined;

/** Whether occurrences may fall between whole minutes, so that the names of runs need seconds. */
export function mayHaveSeconds(spec: Timing): boolean {
  checkObject(spec, "spec");
  return spec.everySeconds !== undefined || spec.dialect !== undefined;
}
