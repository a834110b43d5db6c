import { deepStrictEqual, strictEqual, throws } from "node:assert";
import type { ZoneSource } from "@mesh/cron";
import * as fc from "fast-check";
import { describe, it } from "vitest";
import {
  type ActiveRun,
  type Decision,
  decideSchedule,
  type Interval,
  nextOccurrenceOf,
  type Outcome,
  replayDecision,
  type ScheduleState,
  stopRequest,
  type Wake,
} from "../src/index.ts";
import { policyNow } from "../src/internal.ts";
import { POLICIES } from "../src/model/spec.ts";
import { activeRuns } from "../src/testing.ts";
import { type Backlog, backlogs, dateOf } from "./backlogs.ts";
import { referenceDecision, runNameOf } from "./reference-decision.ts";

/** Each status alone decides differently under some policy, so every case meets all of them. */
const SINGLE_RUNS = (["pending", "running", "stopping"] as const).map((status) => [
  { id: "run", status },
]);

describe.each([...POLICIES, undefined])("under the policy %s", (policy) => {
  it("a decision is the one that the rules give, one occurrence at a time (D2 to D10)", async () => {
    const law = fc.property(backlogs(policy), activeRuns(), (backlog, someRuns) => {
      const { state, now, namesInUse, decided } = backlog;
      const options = {
        now,
        ...(namesInUse.length > 0 && { namesInUse }),
        ...(decided.length > 0 && { decided }),
      };
      for (const active of [[], ...SINGLE_RUNS, someRuns]) {
        const decision = decideSchedule(state, active, options);
        const { evidence: _, ...found } = decision;
        deepStrictEqual(found, expectedDecision(backlog, active));
        const request = policy === "Supersede" ? "cancelRequested" : "deleteRequested";
        strictEqual(stopRequest(decision), request);
      }
    });
    await fc.assert(law, { numRuns: 200 });
  });

  it("Skip and Supersede hold occurrences beside a backfill (D10)", () => {
    const spec = { name: "s", schedule: "* * * * *", concurrencyPolicy: policy };
    const found = policyNow(spec, {}, { now: 0, repairId: "b", hasActiveRun: true });
    const holding = policy === "Skip" ? "Forbid" : "Queue";
    strictEqual(found.policy, policy === "Skip" || policy === "Supersede" ? holding : policy);
  });
});

const anyBacklog = fc.oneof(...POLICIES.map(backlogs));

it("the next occurrence is the first after the base that is not due (D2)", async () => {
  const law = fc.property(anyBacklog, ({ state, now, baseAt, through, included }) => {
    const next = included.find((at) => at > baseAt && at > through);
    strictEqual(nextOccurrenceOf(state, { now }), state.spec.suspended ? undefined : next);
  });
  await fc.assert(law, { numRuns: 200 });
});

it("occurrences come from the zone data that is passed (C7a)", async () => {
  const spec = { name: "a", schedule: "0 12 * * *", timezone: "Test/Zone" };
  const state: ScheduleState = { v: 1, uid: "s1", generation: 1, spec, createdAt: 0 };
  await fc.assert(
    fc.property(fc.integer({ min: -600, max: 600 }), (offsetMinutes) => {
      const zones: ZoneSource = {
        version: "generated",
        zoneNames: () => [spec.timezone],
        findZone: (name) => name,
        zoneOffsets: (_, { from }) => [{ at: from, offsetSeconds: offsetMinutes * 60 }],
      };
      const now = (720 - offsetMinutes) * 60_000;
      const { due, zoneData } = decideSchedule(state, [], { now, zones }).evidence;
      deepStrictEqual([due, zoneData], [[now], "generated"]);
    }),
  );
});

it("the evidence holds the inputs, and replays unless it is altered (D9a)", async () => {
  await fc.assert(
    fc.property(anyBacklog, activeRuns(), (backlog, active) => {
      const { state, now, namesInUse, decided, through } = backlog;
      const decision = decideSchedule(state, active, { now, namesInUse, decided });
      const { evidence } = decision;
      deepStrictEqual(replayDecision(JSON.parse(JSON.stringify(evidence))), decision);
      deepStrictEqual(
        [evidence.namesInUse, evidence.decided, evidence.offsetMs],
        [
          namesInUse.length > 0 ? namesInUse : undefined,
          decided.length > 0 ? decided : undefined,
          through < now && !state.spec.suspended ? now - through : undefined,
        ],
      );
      // The first version of the rules did not track what a run stands for.
      const earlier = replayDecision({ ...evidence, rules: 1 });
      strictEqual(earlier.schedule.passedOver, undefined);
      const invalid = { ...state, spec: { ...state.spec, startingDeadlineSeconds: Number.NaN } };
      for (const altered of [{ due: [now + 1] }, { schedule: invalid }]) {
        throws(() => replayDecision({ ...evidence, ...altered }), { name: "ScheduleStateError" });
      }
    }),
  );
});

it("nothing is due without a valid time, and the error names it", async () => {
  const invalid = fc.constantFrom<unknown>(undefined, {}, { now: Number.NaN }, { now: "12:00" });
  const law = fc.property(anyBacklog, invalid, ({ state }, given) => {
    const options = given as { now: number };
    throws(() => nextOccurrenceOf(state, options), /Error: now /);
    throws(() => decideSchedule(state, [], options), /Error: now /);
  });
  await fc.assert(law, { numRuns: 30 });
});

/** The whole decision, assembled from the fates that the reference gives single occurrences. */
function expectedDecision(
  backlog: Backlog,
  active: readonly ActiveRun[],
): Omit<Decision, "evidence"> {
  const { state, now, through, baseAt, namesInUse, limit, isDecided } = backlog;
  const { suspended, missed, concurrencyPolicy } = state.spec;
  const isDue = (at: number) => !suspended && at > baseAt && at <= through && !isDecided(at);
  const due = backlog.included.filter(isDue);
  const fates = referenceDecision(state, active, through, namesInUse, due);
  const decidedNow = due.filter((at) => fates.of.has(at));
  const fateOf = (at: number) => fates.of.get(at) as string;

  const expired = decidedNow.filter((at) => fateOf(at).startsWith("expire"));
  const passedOver = missed === "Latest" ? extend(state.passedOver, expired, limit) : undefined;
  // All that expire share one outcome, with the reason of the newest.
  const keyOf = (at: number) => fateOf(expired.includes(at) ? (expired.at(-1) as number) : at);
  const outcomes = groupBy(decidedNow, keyOf).flatMap(([fate, group]) => {
    const [outcome, reason] = fate.split(" ");
    if (outcome !== "create") return [{ outcome, reason, ...intervalOf(group, limit) } as Outcome];
    const standsFor = passedOver && { standsFor: passedOver };
    return group.map(
      (at) => ({ outcome, reason, at, runName: runNameOf(state, at), ...standsFor }) as Outcome,
    );
  });

  const held = decidedNow.find((at) => fateOf(at).startsWith("hold"));
  const isCut = decidedNow.length < due.length;
  const recordedUntil = held ?? (isCut ? (decidedNow.at(-1) as number) : Infinity);
  const excluded = groupBy(backlog.excluded.filter(isDue), dateOf)
    .map(([, group]) => intervalOf(group, limit))
    .filter(({ lastAt }) => lastAt < recordedUntil);
  const checkpoint = Math.max(fates.checkpoint ?? 0, excluded.at(-1)?.lastAt ?? 0);

  const waitsForRun = held !== undefined && fateOf(held) !== "hold nameTaken";
  const starts = outcomes.some(({ outcome }) => outcome === "create");
  const { heldAt: _heldAt, passedOver: _passedOver, ...kept } = state;
  const schedule: ScheduleState = {
    ...kept,
    ...(checkpoint > 0 && { lastScheduleAt: checkpoint }),
    ...(waitsForRun && concurrencyPolicy === "Supersede" && missed === "None" && { heldAt: held }),
    ...(passedOver && !starts && { passedOver }),
  };
  let wake = wakeForNext(backlog);
  if (waitsForRun) wake = { kind: "runEnd" };
  else if (isCut && held === undefined) wake = { kind: "at", at: now };
  return {
    v: 1,
    outcomes,
    stopRunIds: fates.stops,
    schedule,
    wake,
    ...(excluded.length > 0 && { excluded }),
    ...(baseAt > now && !suspended && { clockBehind: true }),
  };
}

/** At the next occurrence, or before it at the last occurrence of an excluded date. */
function wakeForNext(backlog: Backlog): Wake {
  const { state, now, through, baseAt, included, excluded, isDecided } = backlog;
  const isAhead = (at: number) => !state.spec.suspended && at > through && at > baseAt;
  const next = included.find((at) => isAhead(at) && !isDecided(at));
  const [firstDate] = groupBy(
    excluded.filter((at) => isAhead(at) && at < (next ?? Infinity)),
    dateOf,
  );
  const at = firstDate?.[1].at(-1) ?? next;
  return at === undefined ? { kind: "edit" } : { kind: "at", at: at + now - through };
}

function intervalOf(group: readonly number[], limit: number): Interval {
  const [firstAt, lastAt] = [Math.min(...group), Math.max(...group)];
  return {
    firstAt,
    lastAt,
    count: Math.min(group.length, limit),
    countIsExact: group.length <= limit,
  };
}

function extend(before: Interval | undefined, group: readonly number[], limit: number) {
  if (group.length === 0) return before;
  const added = intervalOf(group, limit);
  return {
    ...added,
    firstAt: (before ?? added).firstAt,
    count: (before?.count ?? 0) + added.count,
    countIsExact: added.countIsExact && before?.countIsExact !== false,
  };
}

function groupBy(instants: readonly number[], keyOf: (at: number) => string) {
  return [...Map.groupBy(instants, keyOf)];
}
