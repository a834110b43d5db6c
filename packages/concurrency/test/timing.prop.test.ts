import { deepStrictEqual, ok } from "node:assert";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  type ActiveRun,
  checkSchedule,
  createSchedule,
  decideSchedule,
  explainOccurrence,
  parseEvidence,
  replayDecision,
  type ScheduleInput,
  updateSchedule,
} from "../src/index.ts";
import { scheduleOfRun, spreadOffsetMs } from "../src/internal.ts";
import { MISSED, POLICIES } from "../src/model/spec.ts";

const HOUR = 3_600_000;
const START = Date.parse("2026-10-23T00:00Z");
const create = (fields: Omit<ScheduleInput, "name">, uid = "s1") =>
  createSchedule({ name: "a", ...fields }, { uid, now: START });
const timezone = "Europe/Belgrade";
const dateOf = new Intl.DateTimeFormat("sv", { timeZone: timezone }).format;
const running: ActiveRun[] = [{ id: "r", status: "running" }];
const ticks = fc.array(fc.tuple(fc.nat(40 * HOUR), fc.boolean()), { maxLength: 8 });

it.each(POLICIES)(
  "%s records each occurrence once across a clock change",
  { timeout: 60_000 },
  async (concurrencyPolicy) => {
    const fields = fc.record({
      everySeconds: fc.integer({ min: 20_000, max: 90_000 }),
      excludedDates: fc.subarray(["2026-10-24", "2026-10-25", "2026-10-27"]),
      spreadSeconds: fc.constantFrom(0, 86_400),
      missed: fc.constantFrom(...MISSED),
      missedScheduleLimit: fc.constantFrom(2, 100),
    });
    const [startAt, endAt] = [START + 7000, START + 115 * HOUR];
    const law = fc.property(fields, ticks, (spec, steps) => {
      let state = create({ ...spec, concurrencyPolicy, timezone, startAt, endAt });
      const all: number[] = [];
      for (let at = startAt; at <= endAt; at += spec.everySeconds * 1000) all.push(at);
      const excluded = all.filter((at) => new Set<string>(spec.excludedDates).has(dateOf(at)));
      const included = all.filter((at) => !excluded.includes(at));
      const recorded: number[] = [];
      let now = START;
      const record = (from: number[], firstAt: number, lastAt: number, count: number) => {
        const covered = from.filter((at) => firstAt <= at && at <= lastAt);
        deepStrictEqual(
          [firstAt, lastAt, count],
          [covered[0], covered.at(-1), Math.min(covered.length, spec.missedScheduleLimit)],
        );
        ok(lastAt + spreadOffsetMs(state) <= now);
        recorded.push(...covered);
      };
      const decide = (active: ActiveRun[]) => {
        const decision = decideSchedule(state, active, { now });
        const stored = JSON.parse(JSON.stringify(decision.evidence));
        deepStrictEqual(replayDecision(parseEvidence(stored)), decision);
        for (const one of decision.excluded ?? [])
          record(excluded, one.firstAt, one.lastAt, one.count);
        for (const one of decision.outcomes) {
          if (one.outcome === "create") record(included, one.at, one.at, 1);
          else if (one.outcome !== "hold") record(included, one.firstAt, one.lastAt, one.count);
        }
        state = decision.schedule;
        return decision.wake;
      };
      for (const [elapsed, isBusy] of steps) {
        now += elapsed;
        decide(isBusy ? running : []);
      }
      for (let i = 0, wake = decide([]); wake.kind !== "edit" && i < 100; i++, wake = decide([])) {
        if (wake.kind === "at") now = wake.at;
      }
      expect(recorded.sort()).toEqual(all);
    });
    await fc.assert(law);
  },
);

it.each(POLICIES)(
  "%s decides a spread interval like its expression, only later",
  async (concurrencyPolicy) => {
    const deadline = fc.constantFrom(undefined, 600);
    const law = fc.property(
      ticks,
      fc.constantFrom(...MISSED),
      deadline,
      (steps, missed, startingDeadlineSeconds) => {
        const shared = { concurrencyPolicy, missed, startingDeadlineSeconds };
        let plain = create({ ...shared, schedule: "0 * * * *" });
        let spread = create({ ...shared, everySeconds: 3600, spreadSeconds: 86_400 });
        let now = START;
        for (const [elapsed, isBusy] of steps) {
          now += elapsed;
          const active = isBusy ? running : [];
          const expected = decideSchedule(plain, active, { now });
          const found = decideSchedule(spread, active, { now: now + spreadOffsetMs(spread) });
          deepStrictEqual(
            [found.outcomes, found.stopRunIds],
            [expected.outcomes, expected.stopRunIds],
          );
          [plain, spread] = [expected.schedule, found.schedule];
        }
      },
    );
    await fc.assert(law);
  },
);

it("spreads similar ids over the whole range", () => {
  const { spec } = create({ everySeconds: 60, spreadSeconds: 10 });
  const offsets = Array.from(
    { length: 100 },
    (_, i) => spreadOffsetMs({ uid: `s${i}`, spec }) / 1000,
  );
  expect([...new Set(offsets)].sort()).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

it("an interval runs only its latest missed occurrence, named with its seconds", () => {
  const { outcomes } = decideSchedule(create({ everySeconds: 15 }), [], { now: START + 50_000 });
  expect(outcomes).toMatchObject([
    { outcome: "expire", count: 2 },
    { runName: "a-202610230000s45" },
  ]);
  expect(scheduleOfRun("a-202610230000s45")).toBe("a");
});

it("a schedule that has ended can be reapplied, but not created", () => {
  const state = create({
    everySeconds: 60,
    endAt: new Date(START + HOUR),
    excludedDates: ["2027-01-01"],
  });
  const now = START + HOUR;
  expect(updateSchedule(state, state.spec, { now }).schedule).toBe(state);
  expect(checkSchedule(state.spec, { now })).toMatchObject([
    { code: "timing.never", severity: "warning" },
  ]);
  expect(() => createSchedule(state.spec, { uid: "s2", now })).toThrow("can never run");
});

it("a new holiday keeps the backlog, and a later end does not revive the past", () => {
  const state = create({ schedule: "0 * * * *", endAt: START + HOUR });
  const now = START + 5 * HOUR;
  const dueWith = (fields: object) =>
    decideSchedule(updateSchedule(state, { ...state.spec, ...fields }, { now }).schedule, [], {
      now,
    }).evidence.due;
  expect(dueWith({ excludedDates: ["2027-01-01"] })).toEqual([START + HOUR]);
  expect(dueWith({ endAt: undefined })).toEqual([START + HOUR]);
});

it.each([
  [{ excludedDates: ["2026-10-23"] }, "its date is excluded"],
  [{ monthlyPosition: -1 }, "monthlyPosition -1 does not select this day"],
  [{ startAt: START + 3 * HOUR }, "the schedule starts at 2026-10-23T03:00Z"],
  [{ endAt: START + HOUR }, "the schedule ends at 2026-10-23T01:00Z"],
  [{ spreadSeconds: 86_400 }, "not due yet (spreadSeconds delays it by"],
])("explains why %j has no run", (fields, text) => {
  const now = START + 2 * HOUR;
  const decision = decideSchedule(create({ schedule: "0 * * * *", ...fields }), [], { now });
  expect(explainOccurrence([decision], now)).toContain(text);
});
