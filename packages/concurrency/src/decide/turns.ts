// A decision says which runs are created. This file says when they start.

import {
  argumentRangeError,
  checkList,
  checkObject,
  checkOptions,
  checkString,
  checkTimes,
  checkWhen,
  type Instant,
  type Nullable,
  type When,
} from "@mesh/input";
import type { Decision } from "../model/decision.ts";
import { allowsOverlap, type ConcurrencyPolicy, POLICIES } from "../model/spec.ts";
import { MINUTE } from "../model/window.ts";

/** A run of a schedule that has not finished. */
export interface TurnRun {
  readonly id: string;
  /** Whether `catchUpRuns` named it. */
  readonly isCatchUp?: boolean | undefined;
  /**
   * Whether it is a backfill or a manual retry, which starts only when no other run is waiting. Do
   * not set it on a trigger or a rerun: a busy schedule would never start that.
   */
  readonly isRequested?: boolean | undefined;
  /** Whether an active run does no work now, because it waits or backs off. */
  readonly isIdle?: boolean | undefined;
}

/** The result of {@link decideTurns}. */
export interface Turns {
  readonly startIds: readonly string[];
  /** The run that has the turn. Present only if a run keeps waiting. */
  readonly waitsFor?: string;
}

/**
 * Which of a schedule's `waiting` runs start now. Under `Allow`, a catch-up run starts when no
 * other one is working, and all others at once. Under every other policy, one run starts, and only
 * if none is `active`.
 *
 * List the waiting runs oldest first, with those that were just created. A run is active from its
 * turn until all of its work has stopped, also that of its children. Call this after each decision,
 * and whenever a run ends or becomes idle.
 *
 * @example
 * decideTurns("Forbid", { active: [], waiting: [{ id: "a" }, { id: "b" }] });
 */
export function decideTurns(
  policy: ConcurrencyPolicy | null | undefined,
  runs: {
    readonly active: readonly Nullable<TurnRun>[];
    readonly waiting: readonly Nullable<TurnRun>[];
  },
): Turns {
  const concurrencyPolicy = policy ?? "Allow";
  if (!POLICIES.includes(concurrencyPolicy)) {
    throw argumentRangeError(`policy must be one of ${POLICIES.join(", ")}, found ${policy}`);
  }
  const active = checkRuns(checkObject(runs, "runs").active, "runs.active");
  const waiting = checkRuns(runs.waiting, "runs.waiting");
  const isSerial = !allowsOverlap({ concurrencyPolicy });
  const takesTurn = ({ isCatchUp }: Nullable<TurnRun>): boolean => isSerial || Boolean(isCatchUp);
  const line = waiting.filter(takesTurn);
  const next = line.find(({ isRequested }) => !isRequested) ?? line[0];
  const holder = active.find((run) => isSerial || (run.isCatchUp && !run.isIdle)) ?? next;
  const startIds = waiting.filter((run) => run === holder || !takesTurn(run)).map(({ id }) => id);
  if (holder === undefined || startIds.length === waiting.length) return { startIds };
  return { startIds, waitsFor: holder.id };
}

/**
 * The names of the runs of a decision that catch up on a backlog: all that it creates, unless the
 * newest is on time. That is so if it came due less than a minute ago, and not together with the
 * backlog. `since` is when the oldest catch-up run was created that works or waits for its turn.
 */
export function catchUpRuns(
  decision: Decision,
  options: { readonly since?: When | null | undefined } = {},
): readonly string[] {
  const { outcomes, evidence } = checkObject(decision, "decision");
  const created = outcomes.filter((outcome) => outcome.outcome === "create");
  const { now, offsetMs = 0, truncated } = checkTimes(evidence, "decision.evidence", ["now"]);
  const given = checkOptions(options, "since").since;
  const since = checkWhen(given ?? (created.length > 1 ? now : -Infinity), "options.since");
  const dueAt =
    checkTimes(created.at(-1) ?? { at: now }, "decision.outcomes", ["at"]).at + offsetMs;
  const isOnTime = !truncated && now - dueAt < MINUTE && dueAt > since;
  return (isOnTime ? created.slice(0, -1) : created).map(({ runName }) => runName);
}

/**
 * Whether a decision only continues the backlog whose first runs were created at `since`, because
 * `missedScheduleLimit` had cut it short. Under `Replace`, it must not stop those runs.
 */
export function continuesBacklog({ evidence }: Decision, since: Instant | undefined): boolean {
  const { due, offsetMs = 0, schedule } = evidence;
  const dueAt = (due.at(-1) ?? Infinity) + offsetMs;
  return schedule.spec.concurrencyPolicy === "Replace" && dueAt <= (since ?? -Infinity);
}

function checkRuns<Run extends Pick<TurnRun, "id">>(
  runs: readonly Run[],
  argument: string,
): readonly Run[] {
  for (const run of checkList(runs, argument)) checkString(run?.id, `each id in ${argument}`);
  return runs;
}
