import { deepStrictEqual, ok } from "node:assert";
import * as fc from "fast-check";
import { it } from "vitest";
import type { LedgerRow } from "../src/decide/backfill.ts";
import {
  createSchedule,
  decideSchedule,
  type Interval,
  resumeSchedule,
  type ScheduleState,
  suspendSchedule,
  updateSchedule,
} from "../src/index.ts";
import { planBackfill } from "../src/internal.ts";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const START = Date.parse("2027-02-01T00:00Z");

const step = <const T extends string, V>(type: T, values: fc.Arbitrary<V>, weight: number) => ({
  weight,
  arbitrary: values.map((value) => ({ type, value })),
});

const hours = fc.constantFrom(8, 9, 11);
const histories = fc.array(
  fc.oneof(
    step("wait", fc.constantFrom(1, 3, 24, 72), 5),
    step("decide", fc.constant(undefined), 4),
    step("edit", hours, 2),
    step("suspendOrResume", fc.constant(undefined), 1),
    step("deleteRows", fc.constantFrom(0, 1, 3), 1),
    step("backfill", fc.constantFrom(1, 2, 60), 4),
  ),
  { minLength: 6, maxLength: 25 },
);

/** A daily schedule, its ledger, and what really happened, which is never deleted. */
interface World {
  state: ScheduleState;
  now: number;
  /** The hour of the present timing. */
  hour: number;
  rows: readonly Row[];
  keptSince: number;
  undecided: readonly number[];
  readonly skipped: Set<number>;
  readonly worked: Set<number>;
}

/** A row, with the occurrences that it stands for. */
type Row = LedgerRow & { readonly covered: readonly number[] };

it("a backfill repeats no work, runs each gap that a row proves, and reports the rest (D10)", async () => {
  const missed = fc.constantFrom("All", "Latest", "None");
  const law = fc.property(hours, hours, missed, histories, (hour, created, missed, history) => {
    const now = START + created * HOUR;
    const spec = { name: "a", schedule: `0 ${hour} * * *`, missed };
    const world: World = {
      state: createSchedule(spec, { uid: "s1", now }),
      now,
      hour,
      rows: [],
      keptSince: -Infinity,
      undecided: [],
      skipped: new Set(),
      worked: new Set(),
    };
    for (const { type, value } of history) {
      if (type === "wait") wait(world, value);
      else if (type === "decide") decide(world);
      else if (type === "edit") edit(world, value);
      else if (type === "suspendOrResume") suspendOrResume(world);
      else if (type === "deleteRows") deleteRows(world, world.now - value * DAY);
      else backfill(world, Math.max(world.now - value * DAY, START - 3 * DAY));
    }
  });
  await fc.assert(law, { numRuns: 1500 });
});

function backfill(world: World, after: number): void {
  const { state, rows, keptSince, worked, skipped, undecided } = world;
  const occurrences = dailyAt(world.hour, after, world.now);
  const facts = { occurrences, rows, keptSince, hasUnlistedRuns: false };
  const { occurrences: named, leftOut } = planBackfill(state, facts);

  const busyDays = new Set([...worked, ...undecided].map(dayOf));
  for (const at of named) {
    ok(!worked.has(at), "an occurrence runs twice");
    ok(skipped.has(at) || !busyDays.has(dayOf(at)), "a day runs again under another timing");
  }
  const proven = rows
    .filter(
      ({ firstAt, lastAt, covered }) =>
        `${covered}` === `${dailyAt(world.hour, firstAt - 1, lastAt)}`,
    )
    .flatMap(({ covered }) => covered);
  const isUnedited = state.effectiveFrom === undefined;
  for (const at of occurrences.filter((one) => !worked.has(one) && !named.includes(one))) {
    ok(!proven.includes(at), "a proven gap is left out");
    ok(
      at > state.createdAt || at < keptSince || !isUnedited,
      "a day before the schedule is left out",
    );
    const isReported = leftOut !== undefined && leftOut.firstAt <= at && at <= leftOut.lastAt;
    ok(isReported || undecided.includes(at), "an occurrence is left out without a report");
  }
  for (const at of named) addRun(world, at, "backfill:b");
}

const dayOf = (at: number): number => Math.floor(at / DAY);

function dailyAt(hour: number, after: number, through: number): readonly number[] {
  const all: number[] = [];
  for (let at = dayOf(after) * DAY + hour * HOUR; at <= through; at += DAY) {
    if (at > after) all.push(at);
  }
  return all;
}

function wait(world: World, hours: number): void {
  const through = world.now + hours * HOUR;
  world.undecided = [...world.undecided, ...dailyAt(world.hour, world.now, through)];
  world.now = through;
}

function decide(world: World): void {
  const { outcomes, schedule } = decideSchedule(world.state, [], { now: world.now });
  world.state = schedule;
  for (const one of outcomes) {
    if (one.outcome === "create") addRun(world, one.at, "schedule");
    else addGap(world, one, one.reason);
  }
}

function edit(world: World, hour: number): void {
  const spec = { ...world.state.spec, schedule: `0 ${hour} * * *` };
  world.state = updateSchedule(world.state, spec, { now: world.now }).schedule;
  world.hour = hour;
}

function suspendOrResume(world: World): void {
  const change = world.state.spec.suspended ? resumeSchedule : suspendSchedule;
  const { schedule, passedOver } = change(world.state, { now: world.now });
  world.state = schedule;
  if (passedOver !== undefined) addGap(world, passedOver, "suspended");
}

function deleteRows(world: World, before: number): void {
  world.keptSince = Math.max(world.keptSince, before);
  world.rows = world.rows.filter(({ decidedAt }) => decidedAt >= before);
}

function addRun(world: World, at: number, origin: string): void {
  const interval = { firstAt: at, lastAt: at, count: 1, countIsExact: true };
  const row = { ...interval, origin, outcome: "create", reason: "due", decidedAt: world.now };
  world.rows = [...world.rows, { ...row, covered: [] }];
  world.undecided = world.undecided.filter((one) => one !== at);
  world.worked.add(at);
}

function addGap(world: World, interval: Interval, reason: string): void {
  const covered = world.undecided.filter((at) => interval.firstAt <= at && at <= interval.lastAt);
  deepStrictEqual(covered.length, interval.count);
  const row = { ...interval, origin: "schedule", outcome: "expire", reason, decidedAt: world.now };
  world.rows = [...world.rows, { ...row, covered }];
  world.undecided = world.undecided.filter((at) => !covered.includes(at));
  for (const at of covered) world.skipped.add(at);
}
