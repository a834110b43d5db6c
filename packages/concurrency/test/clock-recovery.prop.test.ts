import { ok, strictEqual } from "node:assert";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type DecidedRow,
  decideSchedule,
  type Instant,
  type Interval,
  type Outcome,
  recoverClock,
  rememberDecided,
  type ScheduleSpec,
  type ScheduleState,
} from "../src/index.ts";
import { occurrenceName } from "../src/internal.ts";
import { at, created, schedule } from "./example-schedule.ts";

const MINUTE = 60_000;

/** A caller that runs one schedule: polls it each minute and keeps a ledger, whatever the clock. */
interface Runner {
  state: ScheduleState;
  /** Final outcomes, oldest first: what a database would hold. */
  readonly ledger: Outcome[];
  /** The same without a database. */
  memory: readonly Interval[];
  readonly ran: Instant[];
}

function poll(runner: Runner, now: Instant, isBusy: boolean, keepsLedger: boolean): void {
  const active = isBusy ? [{ id: "busy", status: "running" } as const] : [];
  for (let again = true; again;) {
    const known = (keepsLedger ? runner.ledger : runner.memory) as readonly DecidedRow[];
    const { schedule: state, decided } = recoverClock(runner.state, { now, decided: known });
    const decision = decideSchedule(state, active, { now, decided });
    strictEqual(decision.clockBehind, undefined);
    for (const outcome of decision.outcomes) {
      if (outcome.outcome === "hold") continue;
      runner.ledger.push(outcome);
      if (outcome.outcome === "create") runner.ran.push(outcome.at);
    }
    runner.memory = rememberDecided(runner.memory, decision);
    runner.state = decision.schedule;
    again = decision.wake.kind === "at" && decision.wake.at <= now;
  }
}

const specs: fc.Arbitrary<Partial<ScheduleSpec>> = fc.record({
  schedule: fc.constantFrom("* * * * *", "*/7 * * * *", "0 * * * *"),
  concurrencyPolicy: fc.constantFrom("Allow", "Skip", "Supersede"),
  missed: fc.constantFrom("All", "Latest", "None"),
  missedScheduleLimit: fc.constantFrom(3, 100),
});

describe("a clock that ran ahead (D9)", () => {
  it.each([true, false])(
    "nothing runs twice, and what never ran comes due in its own time (ledger: %s)",
    async (keepsLedger) => {
      await fc.assert(
        fc.property(
          specs,
          fc.constantFrom(1, 30, 600, 527_040),
          fc.integer({ min: 1, max: 40 }),
          fc.boolean(),
          (spec, aheadMinutes, livedMinutes, isBusy) => {
            // Under All, a year of minutes takes up to 175 680 decisions, even if each only skips.
            fc.pre(aheadMinutes < 1000 || spec.missed !== "All");
            const start = at("12:00");
            const state = schedule(spec, start);
            const runner: Runner = { state, ledger: [], memory: [], ran: [] };
            for (let i = 0; i <= livedMinutes; i += 1) {
              poll(runner, start + (aheadMinutes + i) * MINUTE, isBusy, keepsLedger);
            }
            const back = start + (livedMinutes + 1) * MINUTE;
            const before = new Set(runner.ran);
            const skipped = new Set(
              runner.ledger.flatMap((row) =>
                row.outcome === "skip" && row.count === 1 ? [row.firstAt] : [],
              ),
            );
            for (let i = 0; i <= 130; i += 1) poll(runner, back + i * MINUTE, false, keepsLedger);
            expect(new Set(runner.ran).size).toBe(runner.ran.length);
            // Beyond 64 intervals the memory joins two, and gives up what lies between them.
            const joined = keepsLedger ? [] : runner.memory.filter((one) => !one.countIsExact);
            const step =
              { "* * * * *": 1, "*/7 * * * *": 7, "0 * * * *": 60 }[spec.schedule ?? ""] ?? 1;
            for (let minute = back + MINUTE; minute <= back + 130 * MINUTE; minute += MINUTE) {
              const isOccurrence = new Date(minute).getUTCMinutes() % step === 0;
              const isJoined = joined.some((one) => one.firstAt < minute && minute < one.lastAt);
              const isDone = before.has(minute) || skipped.has(minute) || isJoined;
              if (isOccurrence && !isDone) ok(runner.ran.includes(minute), `${minute} never ran`);
            }
          },
        ),
        { numRuns: Number(process.env.FC_RUNS ?? 60) },
      );
    },
  );

  it("the base goes back to now, and the result says how far the clock had been ahead", () => {
    const ahead = { ...schedule(), lastScheduleAt: at("13:00"), effectiveFrom: at("12:30") };
    const rows: readonly DecidedRow[] = [
      { outcome: "create", at: at("12:59") },
      { outcome: "create", at: at("12:04") },
      { outcome: "skip", firstAt: at("13:00"), lastAt: at("13:00"), count: 1, countIsExact: true },
      { outcome: "skip", firstAt: at("12:40"), lastAt: at("12:58"), count: 19, countIsExact: true },
      {
        outcome: "expire",
        firstAt: at("12:01"),
        lastAt: at("12:39"),
        count: 39,
        countIsExact: true,
      },
      at("12:20"),
      { firstAt: at("12:21"), lastAt: at("12:22"), count: 2, countIsExact: true },
    ];
    expect(recoverClock(ahead, { now: at("12:05"), decided: rows })).toEqual({
      schedule: { ...ahead, lastScheduleAt: at("12:05"), effectiveFrom: at("12:05") },
      decided: [
        at("12:59"),
        at("13:00"),
        at("12:20"),
        { firstAt: at("12:21"), lastAt: at("12:22"), count: 2, countIsExact: true },
      ],
      aheadUntil: at("13:00"),
    });
  });

  it("without a clock that ran ahead nothing changes", () => {
    const state = { ...schedule(), lastScheduleAt: at("12:04") };
    const decided = [{ outcome: "create", at: at("12:04") }] as const;
    expect(recoverClock(state, { now: at("12:05"), decided })).toEqual({
      schedule: state,
      decided: [],
    });
    expect(recoverClock(state, { now: at("12:05"), decided }).schedule).toBe(state);
  });

  it.each([true, false])(
    "a clock that is days behind for a while starts nothing of those days (ledger: %s)",
    (keepsLedger) => {
      const state = schedule({ schedule: "0 * * * *" }, at("12:30"));
      const runner: Runner = { state, ledger: [], memory: [], ran: [] };
      poll(runner, at("14:10"), false, keepsLedger);
      // A machine without a battery for its clock starts, and gets the time some minutes later.
      const days = 5 * 1440 * MINUTE;
      poll(runner, at("14:20") - days, false, keepsLedger);
      poll(runner, at("15:20") - days, false, keepsLedger);
      poll(runner, at("16:10"), false, keepsLedger);
      const inTheirTime = ["13:00", "14:00", "15:00", "16:00"].map((time) => at(time));
      expect(runner.ran.filter((one) => one > at("12:30"))).toEqual(inTheirTime);
      expect(runner.ran).toHaveLength(5);
    },
  );

  it("a schedule that has never run starts nothing from before it was made", () => {
    const made = schedule({}, at("12:30"));
    const { schedule: behind } = recoverClock(made, { now: at("10:00"), decided: [] });
    expect(behind.lastScheduleAt).toBe(at("10:00"));
    const { schedule: right } = recoverClock(behind, { now: at("12:40"), decided: [] });
    expect(right.lastScheduleAt).toBe(at("12:30"));
  });

  it("nothing runs twice, however many gaps the memory would need", () => {
    const runner: Runner = {
      state: schedule({ missed: "Latest" }),
      ledger: [],
      memory: [],
      ran: [],
    };
    for (let i = 1; i <= 100; i += 1) poll(runner, at("12:00") + i * 2 * MINUTE, false, false);
    expect(runner.ran).toHaveLength(100);
    expect(runner.memory).toHaveLength(64);
    for (let i = 0; i <= 260; i += 1) poll(runner, at("12:00") + i * MINUTE, false, false);
    expect(new Set(runner.ran).size).toBe(runner.ran.length);
    expect(runner.ran).toContain(at("12:00") + 260 * MINUTE);
  });

  it("what ran is remembered as intervals that grow, with a gap where runs were passed over", () => {
    let state = schedule({ missed: "None" });
    let memory: readonly Interval[] = [];
    for (const time of ["12:01", "12:02", "12:03", "12:09", "12:10"]) {
      const decision = decideSchedule(state, [], { now: at(time) });
      expect(created(decision)).toEqual([time]);
      memory = rememberDecided(memory, decision);
      state = decision.schedule;
    }
    expect(memory).toEqual([
      { firstAt: at("12:01"), lastAt: at("12:03"), count: 3, countIsExact: true },
      { firstAt: at("12:09"), lastAt: at("12:10"), count: 2, countIsExact: true },
    ]);
    expect(occurrenceName("report", at("12:10"))).toBe("report-202610131210");
  });
});
