import { checkInstant, type Instant, type When } from "@mesh/input";
import { resetCheckpoint } from "../edit/schedule.ts";
import type { Decision } from "../model/decision.ts";
import type { Interval } from "../model/interval.ts";
import { baseOf, type ScheduleState } from "../model/state.ts";
import { checkDecision, checkState, readRows } from "../parse/arguments.ts";

/**
 * A row of a ledger, the stored history of a schedule's outcomes: what happened to one occurrence,
 * or to several in a row. An instant or an interval without an `outcome` stands for occurrences
 * that ran or were skipped.
 */
export type DecidedRow<Time = Instant> =
  | Time
  | Interval<Time>
  | { readonly outcome: "create"; readonly at: Time }
  | (Interval<Time> & { readonly outcome: "skip" | "supersede" | "expire" });

/** The result of {@link recoverClock}. */
export interface ClockRecovery {
  readonly schedule: ScheduleState;
  /** Occurrences that need no new decision: pass them to `decideSchedule`. */
  readonly decided: readonly (Instant | Interval)[];
  /** Present only if the clock had been ahead: the checkpoint that the schedule had reached. */
  readonly aheadUntil?: Instant;
}

/** The most intervals that `rememberDecided` returns. */
const KEPT_INTERVALS = 64;

/**
 * Repairs a schedule's checkpoint after the system clock was wrong. Call it before every decision:
 * it changes nothing if the clock was right. Pass as `decided` the ledger's rows after `now` or
 * after the checkpoint, whichever is earlier.
 *
 * A clock that was ahead leaves the checkpoint in the future, where nothing would come due. The
 * checkpoint then moves back to `now`. Occurrences that already ran, or were skipped one by one,
 * are returned in `decided` and do not run again. The others come due again at their own time.
 *
 * A clock that is behind, as on a machine that starts with an old date, also moves the checkpoint
 * back. The checkpoint moves forward again as soon as the clock is right.
 *
 * @example
 * const { schedule, decided } = recoverClock(state, { now, decided: rows });
 * decideSchedule(schedule, active, { now, decided });
 */
export function recoverClock(
  state: ScheduleState,
  options: { readonly now: When; readonly decided: readonly DecidedRow<When>[] },
): ClockRecovery {
  checkState(state);
  const now = checkInstant(options?.now, "now");
  const rows = readRows(options.decided, "decided");
  const base = baseOf(state);
  const isAhead = base > now;
  const from = isAhead ? now : base;
  const decided = rows.flatMap((row) => decidedAfter(row, from));
  if (isAhead) {
    return { schedule: resetCheckpoint(state, { at: now }).schedule, decided, aheadUntil: base };
  }
  const known = decided.reduce<Instant>(
    (last, row) => Math.max(last, typeof row === "number" ? row : row.lastAt),
    state.createdAt,
  );
  // `known` is the latest time known to have passed. A checkpoint before it was moved back by a
  // clock that was behind, so move it forward again once `now` has reached `known`.
  if (known <= base || known > now) return { schedule: state, decided };
  return { schedule: { ...state, lastScheduleAt: known }, decided: [] };
}

/**
 * Adds to `decided` the occurrences that a decision ran or skipped. Use it if you store no history
 * of outcomes: store the result, and pass it to {@link recoverClock} as `decided`.
 *
 * Consecutive occurrences share one interval. Beyond 64 intervals, the two closest ones are merged.
 * The occurrences between those two then count as decided, so a recovery can omit a run, but never
 * repeats one.
 */
export function rememberDecided(
  decided: readonly Interval<When>[],
  decision: Decision,
): readonly Interval[] {
  let next = readRows(decided, "decided") as readonly Interval[];
  checkDecision(decision, "decision");
  const { outcomes, evidence } = decision;
  let through = evidence.baseAt;
  for (const outcome of outcomes) {
    if (outcome.outcome === "hold") break;
    const at = outcome.outcome === "create" ? outcome.at : outcome.lastAt;
    const happened =
      outcome.outcome === "create" || (outcome.outcome === "skip" && outcome.count === 1);
    if (happened) next = remember(next, at, through);
    through = at;
  }
  return next;
}

/** The occurrences of a row that ran after `from`, or were skipped at their own time. */
function decidedAfter(row: DecidedRow, from: Instant): readonly (Instant | Interval)[] {
  if (typeof row === "number") return row > from ? [row] : [];
  if (!("outcome" in row)) return row.lastAt > from ? [row] : [];
  if (row.outcome === "create") return row.at > from ? [row.at] : [];
  // Occurrences that were skipped together were a backlog that the wrong clock caused, so they may
  // come due again.
  return row.outcome === "skip" && row.count === 1 && row.lastAt > from ? [row.lastAt] : [];
}

/**
 * Adds the occurrence `at`. If an interval ends at the previous occurrence, `through`, that
 * interval grows. Otherwise a new one starts.
 */
function remember(decided: readonly Interval[], at: Instant, through: Instant) {
  const before = decided.find(({ lastAt }) => lastAt === through);
  if (before !== undefined) {
    const grown = { ...before, lastAt: at, count: before.count + 1 };
    return decided.map((one) => (one === before ? grown : one));
  }
  const single = { firstAt: at, lastAt: at, count: 1, countIsExact: true };
  const all = [...decided, single].sort((a, b) => a.firstAt - b.firstAt);
  return all.length > KEPT_INTERVALS ? joinClosest(all) : all;
}

function joinClosest(decided: readonly Interval[]): readonly Interval[] {
  const gaps = decided.slice(1).map(({ firstAt }, i) => firstAt - (decided[i] as Interval).lastAt);
  const first = gaps.indexOf(Math.min(...gaps));
  const [a, b] = decided.slice(first, first + 2) as [Interval, Interval];
  const joined = { ...a, lastAt: b.lastAt, count: a.count + b.count, countIsExact: false };
  return [...decided.slice(0, first), joined, ...decided.slice(first + 2)];
}
