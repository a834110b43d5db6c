import { describe, expect, it } from "vitest";
import {
  createSchedule,
  nextOccurrenceOf,
  type ScheduleInput,
  type ScheduleState,
  updateSchedule,
} from "../src/index.ts";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
/** A Monday. */
const MIDNIGHT = Date.parse("2027-03-01T00:00Z");
const CREATED = MIDNIGHT + 10 * HOUR;

type Fields = Omit<ScheduleInput, "name">;
const interval = { everySeconds: 5 * 86_400 };
const cycle = { schedule: "0 9 * * 2", everyWeeks: 3 };
const plain = { schedule: "0 9 * * *" };

const create = (fields: Fields, startAt: number) =>
  createSchedule({ name: "a", ...fields, startAt }, { uid: "s1", now: CREATED });

function deploy(state: ScheduleState, now: number, startAt: number, fields: Fields = {}) {
  const { schedule, warnings = [] } = updateSchedule(
    state,
    { ...state.spec, ...fields, startAt },
    { now },
  );
  const codes = warnings.map(({ code }) => code);
  return { schedule, codes, startAt: Date.parse(schedule.spec.startAt ?? "") };
}

describe.each<[string, Fields]>([
  ["an interval", interval],
  ["a cycle of weeks", cycle],
  ["a plain expression", plain],
])("the startAt of %s (D2a)", (_, fields) => {
  it.each([0, 10 * DAY])("is kept if each deploy sets it %i ms after the clock", (lead) => {
    const state = create(fields, CREATED + lead);
    for (const [elapsed, jitter] of [
      [5_000, 1_500],
      [HOUR, -60_000],
      [8 * DAY, 240_000],
    ] as const) {
      const now = CREATED + elapsed;
      const edit = deploy(state, now, now + lead + jitter);
      expect(edit.schedule).toMatchObject(state);
      expect(edit.codes).toEqual(["timing.start-kept"]);
    }
  });

  it("is kept while the rest of the edit applies", () => {
    const now = CREATED + DAY;
    const edit = deploy(create(fields, CREATED), now, now, { concurrencyPolicy: "Skip" });
    expect(edit).toMatchObject({
      startAt: CREATED,
      schedule: { spec: { concurrencyPolicy: "Skip" } },
    });
  });

  it("applies once if it moves about as far as the clock, and is then refused", () => {
    const state = create(fields, MIDNIGHT + 20 * DAY);
    const once = deploy(state, CREATED + 8 * DAY + 3 * HOUR, MIDNIGHT + 28 * DAY);
    expect(once).toMatchObject({ startAt: MIDNIGHT + 28 * DAY, codes: [] });
    expect(() => deploy(once.schedule, CREATED + 16 * DAY, MIDNIGHT + 36 * DAY)).toThrow(
      expect.objectContaining({
        diagnostics: [expect.objectContaining({ code: "timing.start-moves", pointer: "/startAt" })],
      }),
    );
  });

  it.each([
    ["earlier", DAY, -3 * DAY],
    ["days further than the clock", 3 * DAY, 5 * DAY],
    ["days less far than the clock", 30 * DAY, 2 * DAY],
    ["more than twice as far as the clock", HOUR, 3 * HOUR],
  ])("is a new start each time that it moves %s", (_, elapsed, moved) => {
    let state = create(fields, CREATED);
    for (const n of [1, 2, 3]) {
      const edit = deploy(state, CREATED + n * elapsed, CREATED + n * moved);
      expect(edit).toMatchObject({ startAt: CREATED + n * moved, codes: [] });
      state = edit.schedule;
    }
  });
});

it.each<[Fields, number]>([
  [plain, 1],
  [interval, 5],
  [cycle, 21],
])("%j takes a rounded startAt that changes no occurrence, every %i days", (fields, days) => {
  const original = create(fields, MIDNIGHT);
  let state = original;
  for (const n of [1, 2, 3]) {
    const now = CREATED + n * days * DAY + n * HOUR;
    const edit = deploy(state, now, MIDNIGHT + n * days * DAY);
    expect(edit).toMatchObject({ startAt: MIDNIGHT + n * days * DAY, codes: [] });
    state = edit.schedule;
    expect(nextOccurrenceOf(state, { now })).toBe(nextOccurrenceOf(original, { now }));
  }
});

it("a startAt that comes with another interval is a new start", () => {
  const now = CREATED + DAY;
  const edit = deploy(create(interval, CREATED), now, now, { everySeconds: 7200 });
  expect(edit).toMatchObject({ startAt: now, codes: [] });
  expect(nextOccurrenceOf(edit.schedule, { now })).toBe(now + 2 * HOUR);
});

it("after a new start, the clock is measured from that edit", () => {
  const restarted = deploy(create(interval, CREATED), CREATED + DAY, CREATED + 9 * DAY);
  const edit = deploy(restarted.schedule, CREATED + 2 * DAY, CREATED + 10 * DAY);
  expect(edit).toMatchObject({ startAt: CREATED + 9 * DAY, codes: ["timing.start-kept"] });
});
