import type { ZoneSource } from "@mesh/cron";
import {
  argumentRangeError,
  argumentTypeError,
  checkInstant,
  type Instant,
  type When,
} from "@mesh/input";
import type { ActiveRun, Decision, Outcome } from "../model/decision.ts";
import { baseOf, type ScheduleState } from "../model/state.ts";
import { checkState } from "../parse/arguments.ts";
import { decideSchedule } from "./decide.ts";
import { catchUpRuns, continuesBacklog, decideTurns, type TurnRun } from "./turns.ts";

/**
 * Something that happens in a simulation: a decision, a request to stop, or the end of a run. A run
 * starts when it is created, unless it `waits` for another run and is `started` later.
 */
export type SimulatedStep =
  | { readonly at: Instant; readonly step: "decided"; readonly outcome: Outcome }
  | {
      readonly at: Instant;
      readonly step: "waits";
      readonly runName: string;
      readonly waitsFor: string;
    }
  | {
      readonly at: Instant;
      readonly step: "started" | "stopRequested" | "ended";
      readonly runName: string;
    };

const MAX_STEPS = 10_000;

/**
 * What would happen to a schedule from `from` to `through`, both included, oldest first. Each run
 * takes `runSeconds`, or ends `stopSeconds` after it was asked to stop, if that is earlier. By
 * default, `from` is `baseOf(state)` and `stopSeconds` is 0. The result has at most `limit` steps,
 * 10 000 if absent.
 *
 * @example
 * simulate(state, { through, runSeconds: 90 }).filter(({ step }) => step === "decided");
 */
export function simulate(
  state: ScheduleState,
  options: {
    from?: When | null | undefined;
    through: When;
    runSeconds: number;
    stopSeconds?: number | null | undefined;
    zones?: ZoneSource | null | undefined;
    limit?: number | null | undefined;
  },
): readonly SimulatedStep[] {
  checkState(state);
  const through = checkInstant(options?.through, "through");
  const runMs = checkSeconds(options.runSeconds, "runSeconds");
  const stopMs = checkSeconds(options.stopSeconds ?? 0, "stopSeconds");
  const limit = options.limit ?? MAX_STEPS;
  if (!(limit >= 0)) throw argumentRangeError(`limit must be 0 or more, found ${limit}`);
  const steps: SimulatedStep[] = [];
  const policy = state.spec.concurrencyPolicy ?? "Allow";
  let schedule = state;
  // All runs take the same time, and all that are asked to stop do so together. So they end in the
  // order in which they started.
  let running: SimulatedRun[] = [];
  let waiting: readonly SimulatedRun[] = [];
  let now = checkInstant(options.from ?? baseOf(state), "from");
  while (now <= through && steps.length < limit) {
    const at = now;
    while ((running[0]?.endsAt ?? Infinity) <= at) {
      steps.push({ at, step: "ended", runName: (running.shift() as SimulatedRun).id });
    }
    // `Allow` does not need the active runs, so it gets none, which saves time.
    const active = policy === "Allow" ? [] : [...running, ...waiting];
    const since = (waiting[0] ?? running.find(isCatchUp))?.createdAt;
    const when = { now: at, zones: options.zones };
    let decision = decideSchedule(schedule, active, when);
    if (continuesBacklog(decision, since)) decision = decideSchedule(schedule, [], when);
    for (const outcome of decision.outcomes) steps.push({ at, step: "decided", outcome });
    for (const runName of decision.stopRunIds) steps.push({ at, step: "stopRequested", runName });
    if (decision.stopRunIds.length > 0) {
      for (const { id } of waiting) steps.push({ at, step: "ended", runName: id });
      running = running.map((run) => stopped(run, at + stopMs));
      waiting = [];
    }
    const line = [...waiting, ...runsOf(decision, since)];
    const working = running.filter(({ endsAt }) => endsAt > at);
    const { startIds, waitsFor = "" } = decideTurns(policy, { active: working, waiting: line });
    const started = new Set(startIds);
    let ahead = waitsFor;
    for (const [i, run] of line.entries()) {
      const [runName, isNew] = [run.id, i >= waiting.length];
      if (started.has(runName)) {
        running.push({ ...run, status: "running", endsAt: at + runMs });
        if (!isNew) steps.push({ at, step: "started", runName });
        continue;
      }
      if (isNew) steps.push({ at, step: "waits", runName, waitsFor: ahead });
      ahead = runName;
    }
    waiting = line.filter(({ id }) => !started.has(id));
    schedule = decision.schedule;
    const { wake } = decision;
    const wakeAt = wake.kind === "at" ? wake.at : Infinity;
    const next = Math.min(wakeAt, running[0]?.endsAt ?? Infinity);
    // The loop ends even if `next` is now: a decision asks for that only after it has moved the
    // checkpoint.
    if (next === Infinity) break;
    now = Math.max(next, at);
  }
  return steps.slice(0, limit);
}

interface SimulatedRun extends ActiveRun, TurnRun {
  readonly createdAt: Instant;
  /** `Infinity` while it waits. */
  readonly endsAt: Instant;
}

const isCatchUp = (run: SimulatedRun): boolean => run.isCatchUp === true;

/** The runs that a decision creates. `since` is that of `catchUpRuns`. */
function runsOf(decision: Decision, since: Instant | undefined): readonly SimulatedRun[] {
  const catchUps = new Set(catchUpRuns(decision, { since }));
  return decision.outcomes
    .filter((outcome) => outcome.outcome === "create")
    .map(({ runName: id, at: occurrenceAt }) => ({
      id,
      status: "pending",
      occurrenceAt,
      isCatchUp: catchUps.has(id),
      createdAt: decision.evidence.now,
      endsAt: Infinity,
    }));
}

const stopped = (run: SimulatedRun, at: Instant): SimulatedRun => ({
  ...run,
  status: "stopping",
  endsAt: Math.min(run.endsAt, at),
});

function checkSeconds(value: unknown, argument: string): number {
  if (typeof value !== "number") throw argumentTypeError(`${argument} must be a number of seconds`);
  const ms = Math.round(value * 1000);
  if (!(ms >= 0 && ms <= Number.MAX_SAFE_INTEGER)) {
    throw argumentRangeError(`${argument} must be 0 or more, found ${value}`);
  }
  return ms;
}
