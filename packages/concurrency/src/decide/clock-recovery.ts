import { checkInstant, type Instant } from "@mesh/input";
import { resetCheckpoint } from "../edit/schedule.ts";
import type { Decision, Outcome } from "../model/decision.ts";
import { baseOf, type ScheduleState } from "../model/state.ts";
import type { Interval } from "../model/window.ts";
import { checkDecision, checkRows, checkState } from "../parse/arguments.ts";

/**
 * A row of a ledger: what happened to one occurrence, or to several in a row. An instant or an
 * interval without an `outcome` means that they ran or were skipped.
 */
export type DecidedRow =
  | Instant
  | Interval
  | Pick<Extract<Outcome, { outcome: "create" }>, "outcome" | "at">
  | (Interval & { readonly outcome: "skip" | "supersede" | "expire" });

/** The result of {@link recoverClock}. */
export interface ClockRecovery {
  readonly schedule: ScheduleState;
  /** Occurrences that need no new decision: pass them to `decideSchedule`. */
  readonly decided: readonly (Instant | Interval)[];
  /** Present only if the clock had been ahead: the checkpoint that the schedule had reached. */
  readonly aheadUntil?: Instant;
}

/** How many intervals are kept. */
const KEPT_INTERVALS = 64;

/**
 * The schedule with its checkpoint moved back to `now`, if a clock that was ahead had moved it into
 * the future. Otherwise nothing would come due until the clock reaches that time again. Occurrences
 * that already ran, or were skipped one by one, are returned in `decided` and do not run again. The
 * others come due again in their own time. If it was a clock behind that had moved the checkpoint
 * back, as on a machine that starts with an old date, the checkpoint returns to where it was as
 * soon as the clock is right again. Otherwise the schedule is returned unchanged: call this before
 * every decision. Pass as `decided` the ledger's rows after `now` or the checkpoint, whichever is
 * earlier.
 *
 * @example
 * const { schedule, decided } = recoverClock(state, { now, decided: rows });
 * decideSchedule(schedule, active, { now, decided });
 */
export function recoverClock(
  state: ScheduleState,
  options: { readonly now: Instant; readonly decided: readonly DecidedRow[] },
): ClockRecovery {
  checkState(state);
  const now = checkInstant(options?.now, "now");
  checkRows(options.decided, "decided");
  const base = baseOf(state);
  const isAhead = base > now;
  const from = isAhead ? now : base;
  const decided = options.decided.flatMap((row) => decidedAfter(row, from));
  if (isAhead) {
    return { schedule: resetCheckpoint(state, { at: now }).schedule, decided, aheadUntil: base };
  }
  const known = decided.reduce<Instant>(
    (last, row) => Math.max(last, typeof row === "number" ? row : row.lastAt),
    state.createdAt,
  );
  // Only a clock that was behind leaves the checkpoint before what is known to have happened.
  if (known <= base || known > now) return { schedule: state, decided };
  return { schedule: { ...state, lastScheduleAt: known }, decided: [] };
}

/**
 * The occurrences that ran or were skipped, after one more decision. Use it if you have no ledger:
 * store the result, add the next decision to it, and pass it to {@link recoverClock} as `decided`.
 * Consecutive occurrences share one interval. There are at most 64 intervals: of more, the two that
 * are closest to each other become one. What lies between them does not run after a clock that ran
 * ahead, but nothing runs twice.
 */
export function rememberDecided(
  decided: readonly Interval[],
  decision: Decision,
): readonly Interval[] {
  checkRows(decided, "decided");
  checkDecision(decision, "decision");
  const { outcomes, evidence } = decision;
  let next = decided;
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
  if (!("outcome" in row)) return row.lastAt > from ? [intervalOnly(row)] : [];
  if (row.outcome === "create") return row.at > from ? [row.at] : [];
  // If several were skipped at once, they were a backlog that only the wrong clock had caused.
  return row.outcome === "skip" && row.count === 1 && row.lastAt > from ? [row.lastAt] : [];
}

/** Adds an occurrence, to the interval that ends with the one before it if there is such one. */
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

function intervalOnly({ firstAt, lastAt, count, countIsExact }: Interval): Interval {
  return { firstAt, lastAt, count, countIsExact };
}
