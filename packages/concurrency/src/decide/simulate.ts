import type { ZoneSource } from "@mesh/cron";
import { argumentRangeError, argumentTypeError, checkInstant, type Instant } from "@mesh/input";
import type { ActiveRun, Outcome } from "../model/decision.ts";
import { baseOf, type ScheduleState } from "../model/state.ts";
import { checkState } from "../parse/arguments.ts";
import { decideSchedule } from "./decide.ts";

/** Something that happens in a simulation: a decision, a request to stop, or the end of a run. */
export type SimulatedStep =
  | { readonly at: Instant; readonly step: "decided"; readonly outcome: Outcome }
  | { readonly at: Instant; readonly step: "stopRequested"; readonly runName: string }
  | { readonly at: Instant; readonly step: "ended"; readonly runName: string };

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
    from?: Instant | undefined;
    through: Instant;
    runSeconds: number;
    stopSeconds?: number | undefined;
    zones?: ZoneSource | undefined;
    limit?: number | undefined;
  },
): readonly SimulatedStep[] {
  checkState(state);
  const through = checkInstant(options?.through, "through");
  const runMs = checkSeconds(options.runSeconds, "runSeconds");
  const stopMs = checkSeconds(options.stopSeconds ?? 0, "stopSeconds");
  const limit = options.limit ?? MAX_STEPS;
  if (!(limit >= 1)) throw argumentRangeError(`limit must be 1 or more, found ${limit}`);
  const steps: SimulatedStep[] = [];
  let schedule = state;
  // All runs take the same time, and all that are asked to stop do so together. So they end in the
  // order in which they started, and the first `ended` of them have ended.
  let runs: SimulatedRun[] = [];
  let ended = 0;
  let now = checkInstant(options.from ?? baseOf(state), "from");
  while (now <= through && steps.length < limit) {
    const at = now;
    for (; (runs[ended]?.endsAt ?? Infinity) <= at; ended++) {
      steps.push({ at, step: "ended", runName: (runs[ended] as SimulatedRun).run.id });
    }
    const active = activeRuns(schedule, runs, ended);
    const decision = decideSchedule(schedule, active, { now: at, zones: options.zones });
    for (const outcome of decision.outcomes) steps.push({ at, step: "decided", outcome });
    for (const runName of decision.stopRunIds) steps.push({ at, step: "stopRequested", runName });
    if (decision.stopRunIds.length > 0) {
      runs = stop(runs.slice(ended), decision.stopRunIds, at + stopMs);
      ended = 0;
    }
    for (const run of start(decision.outcomes, at, runMs)) runs.push(run);
    schedule = decision.schedule;
    const { wake } = decision;
    const wakeAt = wake.kind === "at" ? wake.at : Infinity;
    const next = Math.min(wakeAt, runs[ended]?.endsAt ?? Infinity);
    // The loop ends even if `next` is now: a decision asks for that only after it has moved the
    // checkpoint.
    if (next === Infinity) break;
    now = Math.max(next, at);
  }
  return steps.slice(0, limit);
}

interface SimulatedRun {
  readonly run: ActiveRun;
  readonly endsAt: Instant;
}

/** The active runs. `Allow` does not need them, so it gets none, which saves time. */
function activeRuns(
  { spec }: ScheduleState,
  runs: readonly SimulatedRun[],
  ended: number,
): readonly ActiveRun[] {
  const policy = spec.concurrencyPolicy ?? "Allow";
  return policy === "Allow" ? [] : runs.slice(ended).map(({ run }) => run);
}

function start(outcomes: readonly Outcome[], at: Instant, runMs: number): readonly SimulatedRun[] {
  return outcomes.flatMap((outcome): readonly SimulatedRun[] => {
    if (outcome.outcome !== "create") return [];
    const run: ActiveRun = { id: outcome.runName, status: "running", occurrenceAt: outcome.at };
    return [{ run, endsAt: at + runMs }];
  });
}

function stop(
  runs: readonly SimulatedRun[],
  ids: readonly string[],
  endsAt: Instant,
): SimulatedRun[] {
  return runs.map((simulated) =>
    ids.includes(simulated.run.id)
      ? {
          run: { ...simulated.run, status: "stopping" },
          endsAt: Math.min(simulated.endsAt, endsAt),
        }
      : simulated,
  );
}

function checkSeconds(value: unknown, argument: string): number {
  if (typeof value !== "number") throw argumentTypeError(`${argument} must be a number of seconds`);
  const ms = Math.round(value * 1000);
  if (!(ms >= 0 && ms <= Number.MAX_SAFE_INTEGER)) {
    throw argumentRangeError(`${argument} must be 0 or more, found ${value}`);
  }
  return ms;
}
