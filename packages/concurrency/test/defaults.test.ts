import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  checkSchedule,
  decideSchedule,
  parseScheduleState,
  type ScheduleSpec,
  type ScheduleState,
  updateSchedule,
} from "../src/index.ts";
import { at, created, others, running, schedule } from "./example-schedule.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** A state of version 1, with the defaults that this version wrote into it. */
const stored = (fields: Partial<ScheduleSpec>, createdAt = at("12:00")): ScheduleState => ({
  v: 1,
  uid: "s1",
  generation: 1,
  createdAt,
  spec: {
    name: "report",
    schedule: "* * * * *",
    timezone: "UTC",
    dst: "Literal",
    concurrencyPolicy: "Allow",
    missed: "All",
    missedScheduleLimit: 100,
    suspended: false,
    ...fields,
  },
});

describe("a state of version 1 (D1)", () => {
  const interval = { schedule: "", everySeconds: 60, missed: "Latest" } as const;

  it.each<[Partial<ScheduleSpec>, Partial<ScheduleSpec>]>([
    [{}, { dst: "Once" }],
    [{ dialect: "kubernetes" }, { dst: "Once" }],
    [{ dialect: "vixie" }, { dst: "Literal" }],
    [interval, { dst: undefined }],
    [
      { ...interval, concurrencyPolicy: "Queue" },
      { dst: undefined, missed: "All" },
    ],
    [
      { concurrencyPolicy: "Queue", missed: "Latest" },
      { dst: "Once", missed: "Latest" },
    ],
  ])("with %j is read with %j", (fields, adopted) => {
    const state = stored(fields);
    expect(parseScheduleState(state)).toEqual({
      ...state,
      v: 2,
      spec: { ...state.spec, ...adopted },
    });
  });

  it("with a deadline of 0 opens, and runs what is less than a minute late", () => {
    const state = parseScheduleState(stored({ startingDeadlineSeconds: 0 }));
    const decision = decideSchedule(state, [], { now: at("12:02:05") });
    expect([...others(decision), ...created(decision)]).toEqual([
      "expire 12:01-12:01 x1 deadline",
      "12:02",
    ]);
  });

  // `lateHours` after the change, version 1 has decided the day wrongly, which nothing can undo.
  it.each([
    ["Europe/Berlin", "2027-03-28T01:00Z", 2, 23],
    ["Europe/Berlin", "2027-10-31T01:00Z", 2, 0],
    ["America/New_York", "2027-03-14T07:00Z", 2, 23],
    ["America/New_York", "2027-11-07T06:00Z", 1, 0],
    ["America/Santiago", "2027-09-05T04:00Z", 0, 23],
  ])(
    "in %s runs once on the day of %s, whenever it is upgraded",
    async (timezone, time, hour, lateHours) => {
      const changeAt = Date.parse(time);
      const dateOf = new Intl.DateTimeFormat("sv", { timeZone: timezone }).format;
      const span = fc.oneof(
        fc.nat(2 * HOUR),
        fc.nat(26 * HOUR),
        fc.nat(120).map((n) => n * MINUTE),
      );
      const law = fc.property(
        fc.nat(59),
        span,
        span,
        fc.boolean(),
        (minute, early, down, applies) => {
          const spec = { name: "report", schedule: `${minute} ${hour} * * *`, timezone };
          const stoppedAt = changeAt + lateHours * HOUR + minute * MINUTE - 1 - early;
          const now = stoppedAt + down;
          const old = decideSchedule(stored(spec, changeAt - 72 * HOUR), [], { now: stoppedAt });
          const state = applies
            ? updateSchedule(old.schedule, spec, { now }).schedule
            : parseScheduleState(old.schedule);
          const first = decideSchedule(state, [], { now });
          const later = decideSchedule(first.schedule, [], { now: changeAt + 72 * HOUR });
          const days = [old, first, later].flatMap(({ evidence }) => evidence.due.map(dateOf));
          expect(days).toContain(dateOf(changeAt));
          expect(days).toEqual([...new Set(days)]);
        },
      );
      await fc.assert(law);
    },
  );
});

it("Queue runs every occurrence of an interval, unless `missed` says otherwise (D8)", () => {
  const queue = { schedule: "", everySeconds: 60, concurrencyPolicy: "Queue" } as const;
  const held = decideSchedule(schedule(queue), running("r1"), { now: at("12:03") });
  const decision = decideSchedule(held.schedule, [], { now: at("12:03") });
  expect([...created(decision), ...others(decision)]).toEqual([
    "12:01",
    "hold 12:02-12:03 x2 queued",
  ]);
  expect(schedule({ ...queue, missed: "Latest" }).spec.missed).toBe("Latest");
});

it("a starting deadline of 0 is refused in a new spec and in an edit (D8)", () => {
  const spec = { ...schedule().spec, startingDeadlineSeconds: 0 };
  const error = { code: "schedule.zero-deadline", severity: "error" };
  const refusal = expect.objectContaining({ diagnostics: [expect.objectContaining(error)] });
  expect(checkSchedule(spec)).toMatchObject([error]);
  expect(() => schedule(spec)).toThrow(refusal);
  expect(() => updateSchedule(schedule(), spec, { now: at("12:01") })).toThrow(refusal);
});
