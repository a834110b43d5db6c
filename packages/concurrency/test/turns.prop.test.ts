import { deepStrictEqual, ok, strictEqual } from "node:assert";
import * as fc from "fast-check";
import { describe, it } from "vitest";
import {
  type ConcurrencyPolicy,
  decideTurns,
  type SimulatedStep,
  simulate,
  type TurnRun,
} from "../src/index.ts";
import { POLICIES } from "../src/model/spec.ts";
import { at, schedule } from "./example-schedule.ts";

const MINUTE = 60_000;

interface Run {
  readonly occurrenceAt: number;
  readonly createdAt: number;
  startedAt?: number | undefined;
  endedAt?: number;
  isStopped?: boolean;
}

/** The runs of a simulation, oldest first. */
function runsOf(steps: readonly SimulatedStep[]): readonly Run[] {
  const runs = new Map<string, Run>();
  for (const step of steps) {
    if (step.step === "decided") {
      if (step.outcome.outcome !== "create") continue;
      const { runName, at: occurrenceAt } = step.outcome;
      runs.set(runName, { occurrenceAt, createdAt: step.at, startedAt: step.at });
      continue;
    }
    const run = runs.get(step.runName) as Run;
    if (step.step === "waits") run.startedAt = undefined;
    else if (step.step === "started") run.startedAt = step.at;
    else if (step.step === "ended") run.endedAt = step.at;
    else run.isStopped = true;
  }
  return [...runs.values()];
}

/** Checks that each run starts when it exists and all older ones have ended, and no later. */
function checkInTurn(runs: readonly Run[]): void {
  let freeAt = -Infinity;
  for (const { createdAt, startedAt, endedAt = Infinity, isStopped } of runs) {
    if (startedAt === undefined && isStopped) continue;
    strictEqual(startedAt ?? Infinity, Math.max(createdAt, freeAt));
    freeAt = endedAt;
  }
}

/** Two hours of a schedule after an outage, which ends at `from`. */
const simulations = (concurrencyPolicy: ConcurrencyPolicy) =>
  fc
    .record({
      expression: fc.constantFrom("*/5 * * * *", "*/7 * * * *", "0,1,2 * * * *"),
      missedScheduleLimit: fc.constantFrom(1, 3, 100),
      outageSeconds: fc.oneof(fc.nat(7200), fc.constantFrom(600, 3600)),
      runSeconds: fc.constantFrom(0, 20, 300, 400, 2000),
      stopSeconds: fc.constantFrom(0, 10, 700),
    })
    .map(({ expression, missedScheduleLimit, outageSeconds, ...times }) => {
      const state = schedule({ schedule: expression, concurrencyPolicy, missedScheduleLimit });
      const from = at("12:00") + outageSeconds * 1000;
      return { state, options: { ...times, from, through: from + 120 * MINUTE } };
    });

describe("simulated runs (D3)", () => {
  it.each(POLICIES.filter((policy) => policy !== "Allow"))(
    "under %s they work one at a time, oldest first",
    async (policy) => {
      const law = fc.property(simulations(policy), ({ state, options }) => {
        checkInTurn(runsOf(simulate(state, options)));
      });
      await fc.assert(law);
    },
  );

  it("under Allow those of an outage work one at a time, and the others never wait", async () => {
    const law = fc.property(simulations("Allow"), ({ state, options }) => {
      const runs = runsOf(simulate(state, options));
      checkInTurn(runs.filter(({ occurrenceAt }) => occurrenceAt <= options.from));
      const onTime = runs.filter(({ occurrenceAt }) => occurrenceAt > options.from);
      ok(onTime.length > 0);
      for (const run of onTime) strictEqual(run.startedAt, run.occurrenceAt);
    });
    await fc.assert(law);
  });
});

it("under Allow alone, an idle run holds no other (D3)", () => {
  const runs = {
    active: [{ id: "idle", isCatchUp: true, isIdle: true }],
    waiting: ["a", "b"].map((id) => ({ id, isCatchUp: true })),
  };
  deepStrictEqual(decideTurns("Allow", runs), { startIds: ["a"], waitsFor: "a" });
  deepStrictEqual(decideTurns("Forbid", runs), { startIds: [], waitsFor: "idle" });
});

const kinds = fc.constantFrom({}, { isCatchUp: true }, { isRequested: true });
/** A list adds runs, and a number ends that active run. */
const histories = fc.array(fc.oneof(fc.array(kinds, { maxLength: 4 }), fc.nat(3)), {
  maxLength: 30,
});

it.each([...POLICIES, undefined])(
  "under %s one run has the turn while any needs it, and backfills get it last (D3, D10)",
  async (policy) => {
    const needsTurn = (run: TurnRun) => (policy ?? "Allow") !== "Allow" || run.isCatchUp === true;
    const law = fc.property(histories, (history) => {
      let active: readonly TurnRun[] = [];
      let waiting: readonly TurnRun[] = [];
      for (const [i, event] of history.entries()) {
        if (typeof event === "number") active = active.filter((_, n) => n !== event);
        else waiting = [...waiting, ...event.map((kind, n) => ({ ...kind, id: `${i}-${n}` }))];
        const { startIds, waitsFor } = decideTurns(policy, { active, waiting });
        const line = [
          ...active,
          ...waiting.filter(({ isRequested }) => !isRequested),
          ...waiting.filter(({ isRequested }) => isRequested),
        ].filter(needsTurn);
        active = [...active, ...waiting.filter(({ id }) => startIds.includes(id))];
        waiting = waiting.filter(({ id }) => !startIds.includes(id));
        deepStrictEqual(active.filter(needsTurn), line.slice(0, 1));
        ok(waiting.every(needsTurn));
        strictEqual(waitsFor, waiting.length > 0 ? line[0]?.id : undefined);
      }
    });
    await fc.assert(law);
  },
);
