import { describe, expect, it } from "vitest";
import {
  checkSchedule,
  createSchedule,
  decideSchedule,
  explainOccurrence,
  nextOccurrenceOf,
  parseEvidence,
  replayDecision,
  type ScheduleInput,
  updateSchedule,
} from "../src/index.ts";
import { spreadOffsetMs } from "../src/internal.ts";

/** A Friday. */
const START = Date.parse("2027-01-01T00:00Z");
const DAY = 86_400_000;
type Fields = Omit<ScheduleInput, "name">;
const create = (fields: Fields) =>
  createSchedule({ name: "s", ...fields }, { uid: "u", now: START });

const quartz = (schedule: string): Fields => ({ schedule, dialect: "quartz" });
const eventbridge = (schedule: string): Fields => ({ schedule, dialect: "eventbridge" });

describe("a schedule with a dialect", () => {
  it.each<[Fields, string, string]>([
    [{ schedule: "@daily", dialect: "vixie" }, "Once", "All"],
    [{ schedule: "@daily", dialect: "vixie", dst: "Literal" }, "Literal", "All"],
    [{ schedule: "@daily", dialect: "kubernetes" }, "Once", "All"],
    [{ schedule: "30 0 9 * * *", dialect: "cron-parser" }, "Once", "All"],
    [{ schedule: "0/5 * * * * ?", dialect: "quartz" }, "Once", "Latest"],
    [{ schedule: "cron(0 9 * * ? *)", dialect: "eventbridge" }, "Once", "All"],
  ])("%j has dst %s and missed %s", (fields, dst, missed) => {
    expect(create(fields).spec).toMatchObject({ ...fields, dst, missed });
  });

  it("names its runs by their second, also when its evidence is replayed", () => {
    const state = create({ schedule: "*/30 * * * * *", dialect: "cron-parser", missed: "All" });
    const decision = decideSchedule(state, [], { now: START + 60_000 });
    expect(decision.outcomes).toMatchObject([
      { runName: "s-202701010000s30" },
      { runName: "s-202701010001" },
    ]);
    const stored = parseEvidence(JSON.parse(JSON.stringify(decision.evidence)));
    expect(replayDecision(stored)).toEqual(decision);
  });

  it.each<[Fields, Fields]>([
    [{ schedule: "0 9 * * 5" }, { schedule: "0 0 9 ? * 6", dialect: "quartz" }],
    [{ schedule: "0 9 1 * 5" }, { schedule: "0 9 1 * 5", dialect: "kubernetes" }],
    [{ schedule: "0 9 * * 5" }, { schedule: "1 0 9 ? * 6", dialect: "quartz" }],
    [quartz("0 0 9 ? * 6 2027"), eventbridge("cron(0 9 ? * FRI 2027)")],
    [quartz("0 0 9 1W * ?"), quartz("0 0 9 2W * ?")],
    [quartz("0 0 9 ? * 6 2027"), quartz("0 0 9 ? * 6 2028")],
    [quartz("0 0 9 ? * 6"), { ...quartz("0 0 9 ? * 6"), dst: "Literal" }],
  ])("an edit from %j to %j keeps what is due", (from, to) => {
    const now = START + DAY;
    const edit = updateSchedule(create(from), { name: "s", ...to }, { now });
    expect(edit.schedule.spec).toMatchObject(to);
    expect(decideSchedule(edit.schedule, [], { now }).evidence.due).toEqual([
      START + 9 * 3_600_000,
    ]);
  });

  const [literal, differs] = ["schedule.clock-change", "schedule.dialect-clock-change"];
  const either = "crontab.either-day";
  const warningsOf = (fields: Fields) =>
    checkSchedule({ name: "s", timezone: "Europe/Belgrade", ...fields }, { now: START });

  it.each<[Fields, string[]]>([
    [{ schedule: "30 2 * * SUN", dialect: "vixie" }, []],
    [{ schedule: "*/10 30 2 L * 7L", dialect: "cron-parser" }, [either, differs]],
    [{ schedule: "30 2 1 * MON", dialect: "cron-parser" }, [either]],
    [{ schedule: "* * * * * *", dialect: "cron-parser" }, []],
    [quartz("0 30 2 * * ?"), [differs, differs]],
    [{ ...quartz("0 30 2 * * ?"), dst: "Literal" }, [literal, literal]],
    [quartz("0 30 2 * * ? 2030"), []],
    [quartz("0 30 * * * ?"), []],
    [eventbridge("30 2 * * ? *"), [differs]],
    [{ ...eventbridge("30 2 * * ? *"), dst: "Literal" }, [literal, literal]],
    [eventbridge("0 2,3 * * ? *"), []],
    [eventbridge("30 * * * ? *"), []],
    [eventbridge("30 2 28 3 ? 2027"), [differs]],
    [{ schedule: "30 2 * * *", dialect: "kubernetes" }, []],
    [{ schedule: "0 30 2 * * *", dialect: "spring" }, []],
    [{ schedule: "30 2 * * 1", dialect: "cloudflare" }, []],
  ])("%j gets the warnings %j for clock changes", (fields, codes) => {
    expect(warningsOf(fields).map(({ code }) => code)).toEqual(codes);
  });

  it("says what its dialect does at a clock change that no dst equals", () => {
    expect(warningsOf({ schedule: "15 30 2 * * *", dialect: "cron-parser" })[0]).toMatchObject({
      message:
        "Europe/Belgrade skips 02:00 to 03:00 on 2027-03-28: a run in that time starts at its " +
        "end; cron-parser keeps its minute in the next hour",
      help: "if that matters, choose a time that no clock change skips or repeats",
    });
  });
});

describe("a schedule with years", () => {
  const ended = { name: "s", ...eventbridge("0 9 * * ? 2025-2026") };

  it("is created only with allowEnded once they are over, and explains its end", () => {
    expect(() => create(ended)).toThrow("can never run");
    expect(checkSchedule(ended, { now: START })).toMatchObject([
      { code: "timing.never", severity: "warning", pointer: "/schedule" },
    ]);
    const state = createSchedule(ended, { uid: "u", now: START, allowEnded: true });
    const decision = decideSchedule(state, [], { now: START + DAY });
    expect(decision.outcomes).toEqual([]);
    expect(explainOccurrence([decision], Date.parse("2027-01-01T09:00Z"))).toContain(
      "the schedule ends with the year 2026",
    );
  });

  it("waits for a year that is far ahead", () => {
    const state = create(eventbridge("0 9 L 1 ? 2150"));
    expect(nextOccurrenceOf(state, { now: START })).toBe(Date.parse("2150-01-31T09:00Z"));
  });
});

describe("nextOccurrenceOf", () => {
  it("keeps an occurrence until its delayed start, but none from before the creation", () => {
    const state = create({ schedule: "0 0 * * *", spreadSeconds: 3_600 });
    const dueAt = START + DAY + spreadOffsetMs(state);
    const found = [START, dueAt - 1, dueAt].map((now) => nextOccurrenceOf(state, { now }));
    expect(spreadOffsetMs(state)).toBeGreaterThan(0);
    expect(found).toEqual([START + DAY, START + DAY, START + 2 * DAY]);
  });
});

it("the new default of quartz creates no run for a time that was skipped before", () => {
  const timing = {
    schedule: "0 30 2 * * ?",
    dialect: "quartz",
    timezone: "Europe/Berlin",
  } as const;
  const spec = { name: "report", ...timing };
  const now = Date.parse("2027-03-28T12:00Z");
  const stored = createSchedule({ ...spec, dst: "Literal" }, { uid: "s", now: now - 86_400_000 });
  const { schedule } = updateSchedule(stored, spec, { now });
  expect(decideSchedule(schedule, [], { now }).outcomes).toEqual([]);
});
