// The calls take times, ids and empty columns as a database driver returns them.
import { checkTiming, describeTiming, parseSchedule, timetable } from "@mesh/cron";
import { describe, expect, it } from "vitest";
import {
  catchUpRuns,
  checkSchedule,
  createSchedule,
  decideSchedule,
  decideStarts,
  decideTurns,
  explainDecision,
  explainOccurrence,
  type FlowLimits,
  nextOccurrenceOf,
  parseScheduleState,
  recoverClock,
  rememberDecided,
  replayDecision,
  restoreSchedule,
  resumeSchedule,
  type ScheduleInput,
  simulate,
  suspendSchedule,
  updateSchedule,
  type When,
} from "../src/index.ts";

const NOW = Date.UTC(2027, 2, 1);

/** The time that many hours after `NOW`. */
type Time = (hours: number) => When;

const msOf = (hours: number): number => NOW + hours * 3_600_000;
const instantOf = (hours: number) => Temporal.Instant.fromEpochMilliseconds(msOf(hours));
const KINDS: readonly Time[] = [
  (hours) => new Date(msOf(hours)),
  instantOf,
  (hours) => instantOf(hours).toZonedDateTimeISO("Asia/Tokyo"),
  (hours) => ({ epochMilliseconds: msOf(hours) }),
];

const spec = { name: "report", schedule: "0 * * * *" };
const context = { uid: "s1", now: NOW };
const state = createSchedule(spec, context);
const suspended = suspendSchedule(state, { now: NOW }).schedule;
const decision = decideSchedule(state, [], { now: msOf(3) });
const interval = (t: Time) => ({ firstAt: t(2), lastAt: t(3), count: 2, countIsExact: true });
const rateLimit = { starts: 2, perSeconds: 60 };

const CALLS: Readonly<Record<string, (t: Time) => unknown>> = {
  catchUpRuns: (t) => [2, 3].map((hours) => catchUpRuns(decision, { since: t(hours) })),
  checkSchedule: (t) => [
    checkSchedule({ ...spec, endAt: t(1) }, { now: t(2) }),
    checkSchedule(
      { schedule: "30 2 * * *", timezone: "Europe/Rome", dst: "Literal" },
      { now: t(0) },
    ),
  ],
  createSchedule: (t) =>
    createSchedule({ ...spec, startAt: t(1), endAt: t(2) }, { uid: "s1", now: t(0) }),
  decideSchedule: (t) =>
    decideSchedule(state, [{ id: "a", status: "running", occurrenceAt: t(0) }], {
      now: t(5),
      decided: [t(1), interval(t)],
    }),
  decideStarts: (t) => {
    const starts = [1, 3, 2].map((hours) => ({ count: 1, expiresAt: t(hours) }));
    const facts = { limits: { rateLimit }, handler: { running: 0, starts }, now: t(0) };
    const group = { running: 0, pausedUntil: t(4) };
    return [facts, { ...facts, group }, { ...facts, handler: group }].map(decideStarts);
  },
  explainOccurrence: (t) => explainOccurrence([decision], t(2)),
  nextOccurrenceOf: (t) => nextOccurrenceOf(state, { now: t(0), decided: [t(1), interval(t)] }),
  recoverClock: (t) =>
    recoverClock(decision.schedule, {
      now: t(0),
      decided: [
        t(1),
        interval(t),
        { outcome: "create", at: t(4) },
        { outcome: "skip", firstAt: t(5), lastAt: t(5), count: 1, countIsExact: true },
      ],
    }),
  rememberDecided: (t) =>
    rememberDecided([interval(t)], decideSchedule(decision.schedule, [], { now: msOf(4) })),
  restoreSchedule: (t) => restoreSchedule(state, { now: t(2) }),
  resumeSchedule: (t) => resumeSchedule(suspended, { now: t(2) }),
  simulate: (t) => simulate(state, { from: t(1), through: t(3), runSeconds: 60 }),
  suspendSchedule: (t) => suspendSchedule(state, { now: t(2) }),
  updateSchedule: (t) => updateSchedule(state, { ...spec, endAt: t(9) }, { now: t(2) }),
};

describe("a time", () => {
  it.each(Object.entries(CALLS))("of any kind gives %s the same result", (_, call) => {
    for (const kind of KINDS) expect(call(kind)).toStrictEqual(call(msOf));
  });

  it.each(Object.entries(CALLS))(
    "that is an invalid Date or a text is refused by %s",
    (_, call) => {
      expect(() => call(() => new Date(Number.NaN))).toThrow("must be");
      expect(() => call(() => "2027-03-01" as never)).toThrow("must be");
    },
  );

  it("in stored data must be a number", () => {
    const date = new Date(NOW) as never;
    expect(() => parseScheduleState({ ...state, createdAt: date })).toThrow("/createdAt");
    expect(() => decideSchedule({ ...state, heldAt: date }, [], context)).toThrow("/heldAt");
    expect(() => replayDecision({ ...decision.evidence, due: [date] })).toThrow("evidence.due[0]");
  });

  it("can be the text of a ZonedDateTime as startAt", () => {
    const startAt = instantOf(1).toZonedDateTimeISO("Europe/Berlin").toString();
    expect(createSchedule({ ...spec, startAt }, context).spec.startAt).toBe(
      "2027-03-01T01:00:00.000Z",
    );
  });
});

it.each([0, 7, 2n ** 63n - 1n])("the uid or seed %s is the same as its text", (id) => {
  const create = (uid: typeof id | string) => createSchedule(spec, { uid, now: NOW });
  expect(create(id)).toStrictEqual(create(`${id}`));
  const parse = (seed: typeof id | string) =>
    parseSchedule("H H * * *", { dialect: "cron-parser", seed });
  expect(parse(id)).toEqual(parse(`${id}`));
});

it("checkSchedule needs no name, but checks one that is given", () => {
  const codes = (given: Partial<ScheduleInput>) => checkSchedule(given).map(({ code }) => code);
  expect(codes({ schedule: "0 9 * * *" })).toEqual([]);
  expect(codes({ schedule: "0 0 30 2 *" })).toEqual(["cron.never"]);
  expect(codes({ ...spec, name: "My report" })).toEqual(["name.invalid"]);
  expect(() => createSchedule({ ...spec, name: null as never }, context)).toThrow(
    "name is missing",
  );
});

describe("null", () => {
  const empty = {
    schedule: null,
    dialect: null,
    everySeconds: null,
    everyWeeks: null,
    everyDays: null,
    timezone: null,
    dst: null,
    monthlyPosition: null,
    excludedDates: null,
    startAt: null,
    endAt: null,
    spreadSeconds: null,
    concurrencyPolicy: null,
    missed: null,
    missedScheduleLimit: null,
    startingDeadlineSeconds: null,
    suspended: null,
    successfulJobsHistoryLimit: null,
    failedJobsHistoryLimit: null,
  } satisfies Record<Exclude<keyof ScheduleInput, "name">, null>;
  const zones = null;

  it.each<ScheduleInput>([
    spec,
    { ...spec, timezone: "Europe/Berlin", excludedDates: ["2027-03-02"] },
    { name: "report", everySeconds: 90 },
  ])("in the other fields of %j counts as absent", (given) => {
    const row = { ...empty, ...given };
    const later = { now: msOf(2) };
    expect(checkSchedule({ ...row, name: null }, { now: null, zones })).toEqual([]);
    expect(checkSchedule(row, { ...later, zones })).toEqual([]);
    expect(createSchedule(row, { ...context, zones, allowEnded: null })).toStrictEqual(
      createSchedule(given, context),
    );
    expect(updateSchedule(suspended, row, { ...later, zones })).toStrictEqual(
      updateSchedule(suspended, given, later),
    );
    expect(checkTiming(row, { after: null, zones })).toEqual([]);
    expect(timetable(row, { zones }).first(NOW)).toBe(timetable(given).first(NOW));
    expect(describeTiming(row, { keepExpression: null })).toBe(describeTiming(given));
  });

  it("in the options counts as absent", () => {
    const zoned = createSchedule({ ...spec, timezone: "Asia/Tokyo" }, context);
    const paused = suspendSchedule(zoned, context).schedule;
    const run = { id: "a", status: "running" } as const;
    const now = msOf(3);
    const resultsWith = (none: null | undefined) => {
      const options = { now, zones: none, namesInUse: none, decided: none, catchUp: none };
      const decided = decideSchedule(zoned, [{ ...run, occurrenceAt: none }], options);
      const handler = { running: 0, starts: none, pausedUntil: none, ownLimits: none };
      const span = { from: none, through: now, stopSeconds: none, limit: none, zones: none };
      return [
        decided,
        nextOccurrenceOf(zoned, options),
        resumeSchedule(paused, options),
        restoreSchedule(zoned, options),
        simulate(zoned, { ...span, runSeconds: 1 }),
        catchUpRuns(decided, { since: none }),
        decideTurns(none, { active: [], waiting: [{ id: "a", isCatchUp: none }] }),
        decideStarts({ limits: { rateLimit }, handler, group: none, runningInProcess: none, now }),
        explainDecision(decided, { zones: none, isHypothetical: none }),
        explainOccurrence([decided], now, options),
      ];
    };
    expect(resultsWith(null)).toStrictEqual(resultsWith(undefined));
  });
});

describe("a limit of 0 is never endless", () => {
  it.each<FlowLimits>([
    { concurrency: { global: 0 } },
    { concurrency: { perGroup: 0 } },
    { concurrency: { perProcess: 0 } },
    { rateLimit: { starts: 0, perSeconds: 1 } },
  ])("%j starts nothing", (limits) => {
    const usage = { running: 0 };
    expect(decideStarts({ limits, handler: usage, group: usage, now: 0 }).count).toBe(0);
  });

  it("simulate and a timetable list nothing", () => {
    expect(simulate(state, { through: msOf(9), runSeconds: 1, limit: 0 })).toEqual([]);
    expect(timetable(spec).between(NOW, msOf(9), 0)).toEqual([]);
  });
});
