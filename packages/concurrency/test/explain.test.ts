import { describe, expect, it } from "vitest";
import {
  decideSchedule,
  explainDecision,
  explainOccurrence,
  explainReason,
  type OutcomeReason,
  resumeSchedule,
  type ScheduleState,
  suspendSchedule,
  updateSchedule,
} from "../src/index.ts";
import { explainWait } from "../src/internal.ts";
import { at, running, schedule } from "./example-schedule.ts";

describe("one occurrence in a sentence", () => {
  const hourly = { schedule: "0 * * * *", timezone: "Europe/Belgrade" } as const;
  const skips = schedule({ ...hourly, concurrencyPolicy: "Skip" });
  const first = decideSchedule(skips, [], { now: at("13:00") });
  const second = decideSchedule(first.schedule, running("r1"), { now: at("14:00") });
  const decisions = [second, first];

  it.each([
    ["13:00", "2026-10-13T13:00Z (2026-10-13T15:00+02:00): created report-202610131300, on time"],
    [
      "14:00",
      "2026-10-13T14:00Z (2026-10-13T16:00+02:00): skipped, because a run of this schedule is active (r1)",
    ],
    [
      "13:30",
      "2026-10-13T13:30Z (2026-10-13T15:30+02:00): nothing, because 0 * * * * does not match this minute",
    ],
    ["15:00", "2026-10-13T15:00Z (2026-10-13T17:00+02:00): not due yet"],
    [
      "12:00",
      "2026-10-13T12:00Z (2026-10-13T14:00+02:00): nothing, because the schedule was created at 2026-10-13T12:00Z (2026-10-13T14:00+02:00)",
    ],
  ])("%s: %s", (time, sentence) => {
    expect(explainOccurrence(decisions, at(time))).toBe(sentence);
    expect(explainOccurrence(decisions, at(time) + 59_999)).toBe(sentence);
  });

  it("the second of two equal local times is explained as left out by dst Once", () => {
    const once = schedule({ schedule: "30 2 * * *", timezone: "Europe/Belgrade", dst: "Once" });
    const decision = decideSchedule(once, [], { now: at("13:00") });
    expect(explainOccurrence([decision], Date.parse("2026-10-25T01:30Z"))).toMatch(
      /nothing, because dst Once starts a local time only once$/,
    );
  });

  it("of several decisions the final one is explained, and of those that hold it the last", () => {
    const forbid = schedule({ ...hourly, concurrencyPolicy: "Forbid" });
    const held = decideSchedule(forbid, running("r1"), { now: at("13:00") });
    const again = decideSchedule(held.schedule, running("r2"), { now: at("13:10") });
    const made = decideSchedule(again.schedule, [], { now: at("13:20") });
    expect(explainOccurrence([again, held], at("13:00"))).toMatch(
      /held, still due, .* active \(r2\)$/,
    );
    expect(explainOccurrence([again, made, held], at("13:00"))).toMatch(
      /created report-202610131300, late by 20 min/,
    );
  });

  it("one of many that were passed over is explained by itself, with the reason", () => {
    const decision = decideSchedule(schedule({ missed: "Latest" }), [], { now: at("12:09") });
    expect(explainOccurrence([decision], at("12:04"))).toBe(
      "2026-10-13T12:04Z: expired, because it was missed, and only the newest missed occurrence is started",
    );
  });

  it("what an edit or a suspension left out is explained by the decision that follows", () => {
    const state = schedule(hourly);
    const { schedule: paused } = suspendSchedule(state, { now: at("12:30") });
    const idle = decideSchedule(paused, [], { now: at("13:30") });
    expect(explainOccurrence([idle], at("13:00"))).toMatch(
      /nothing yet, because the schedule is suspended$/,
    );
    expect(explainOccurrence([idle], at("14:00"))).toMatch(
      /nothing, because the schedule is suspended$/,
    );
    const { schedule: resumed } = resumeSchedule(paused, { now: at("13:40") });
    const after = decideSchedule(resumed, [], { now: at("14:00") });
    expect(explainOccurrence([idle, after], at("13:00"))).toMatch(
      /nothing, because its times apply since an edit at 2026-10-13T13:40Z \(.*\)$/,
    );
  });

  it("without the decision about it there is no explanation", () => {
    expect(explainOccurrence([], at("13:00"))).toBeUndefined();
    expect(explainOccurrence([second], at("13:00"))).toBeUndefined();
    expect(() => explainOccurrence([], new Date(Number.NaN))).toThrow("at must be");
  });
});

describe("a decision in words", () => {
  it("every fact on a line of its own, oldest outcome first", () => {
    const state = {
      ...schedule({ concurrencyPolicy: "Supersede", startingDeadlineSeconds: 150 }),
      lastScheduleAt: at("12:00"),
    };
    const decision = decideSchedule(state, running("r1"), { now: at("12:05:05") });
    expect(explainDecision(decision)).toBe(
      [
        "schedule report (s1), generation 1",
        "expression: * * * * *",
        "zone: UTC (zone data engine)",
        "policy: Supersede, missed runs: All",
        "now: 2026-10-13T12:05:05Z",
        "base: 2026-10-13T12:00Z",
        "last checkpoint: 2026-10-13T12:00Z",
        "active runs: r1 (running)",
        "due: 2026-10-13T12:05Z",
        "2026-10-13T12:01Z to 2026-10-13T12:02Z: 2 expired, because it is older than its " +
          "starting deadline",
        "2026-10-13T12:03Z to 2026-10-13T12:04Z: 2 superseded, because a newer occurrence is due",
        "2026-10-13T12:05Z: held, still due, because a run of this schedule is active",
        "asked to stop: r1",
        "next decision: when a run ends",
      ].join("\n"),
    );
  });

  it("nothing due, nothing active, no checkpoint", () => {
    const text = explainDecision(decideSchedule(schedule(), [], { now: at("12:00") }));
    expect(text.split("\n").slice(-4)).toEqual([
      "last checkpoint: none yet",
      "active runs: none",
      "due: nothing",
      "next decision: at 2026-10-13T12:01Z",
    ]);
  });

  it("what the limit cut off is reported, and decided again at once", () => {
    const state = schedule({ missedScheduleLimit: 1 }, at("12:00", "2026-10-10"));
    const text = explainDecision(decideSchedule(state, [], { now: at("13:30:00.250") }));
    expect(text).toContain("now: 2026-10-13T13:30:00.250Z");
    expect(text).toContain("due: 2026-10-10T12:01Z (cut off by the limit)");
    expect(text).toContain("late by 3 d 1 h 29 min: a backlog, not a new occurrence");
    expect(text).toContain("next decision: at once");
  });

  it("an interval whose count stopped says so", () => {
    const state = schedule({ missedScheduleLimit: 1, missed: "Latest" });
    expect(explainDecision(decideSchedule(state, [], { now: at("12:03") }))).toContain(
      "2026-10-13T12:01Z to 2026-10-13T12:02Z: more than 1 expired, because it was missed",
    );
  });

  it("a suspended schedule and a clock that is behind", () => {
    const { schedule: suspended } = suspendSchedule(schedule(), { now: at("12:00") });
    const idle = explainDecision(decideSchedule(suspended, [], { now: at("12:05") }));
    expect(idle).toContain(
      "the schedule is suspended: nothing is due\nnext decision: only after an edit",
    );
    const ahead = { ...schedule(), lastScheduleAt: at("13:00") };
    const behind = explainDecision(decideSchedule(ahead, [], { now: at("12:05") }));
    expect(behind).toContain("the clock is behind the checkpoint: nothing is decided");
    expect(behind).toContain("next decision: at 2026-10-13T13:01Z");
  });

  it("a zone's times carry their offset, so that a repeated hour reads as two (C8)", () => {
    const belgrade = {
      schedule: "30 2 * * *",
      timezone: "Europe/Belgrade",
      dst: "Literal",
    } as const;
    const state = schedule({ ...belgrade, dst: "Literal" }, at("12:00", "2026-10-24"));
    const decision = decideSchedule(state, [], { now: at("02:00", "2026-10-25") });
    expect(explainDecision(decision)).toContain(
      "due: 2026-10-25T00:30Z (2026-10-25T02:30+02:00), 2026-10-25T01:30Z (2026-10-25T02:30+01:00)",
    );
  });

  it.each([
    ["would create report-202610131201", {}, []],
    ["would be held, still due", { concurrencyPolicy: "Forbid" }, ["r1"]],
    ["would be skipped", { concurrencyPolicy: "Skip" }, ["r1"]],
    ["would be superseded", { concurrencyPolicy: "Supersede" }, []],
    ["would ask to stop: r1", { concurrencyPolicy: "Supersede" }, ["r1"]],
    ["would expire", { startingDeadlineSeconds: 30 }, []],
  ] as const)("a hypothetical decision says %s", (words, spec, ids) => {
    const decision = decideSchedule(schedule(spec), running(...ids), { now: at("12:03") });
    expect(explainDecision(decision, { isHypothetical: true })).toContain(words);
    expect(explainDecision(decision)).not.toContain("would");
  });

  it("a spec without its defaults is explained as it is decided", () => {
    const state = { ...schedule(), spec: { name: "report", schedule: "* * * * *" } };
    const text = explainDecision(decideSchedule(state, [], { now: at("12:01") }));
    expect(text).toContain("zone: UTC");
    expect(text).toContain("policy: Allow, missed runs: All");
    expect(text).toContain("2026-10-13T12:01Z: created report-202610131201, on time");
  });

  it.each<[OutcomeReason, string]>([
    ["due", "it is due"],
    ["activeRun", "a run of this schedule is active"],
    ["queued", "an older occurrence runs first"],
    ["nameTaken", "another Job has the run's name"],
    ["afterHeld", "an older occurrence is held"],
    ["olderStarted", "an older occurrence starts now"],
    ["newerDue", "a newer occurrence is due"],
    ["missed", "it was missed, and missed occurrences are not started"],
    ["deadline", "it is older than its starting deadline"],
    ["suspended", "it came due while the schedule was suspended"],
    ["edited", "it came due before the schedule was edited"],
    ["restored", "it came due before the schedule was restored from a backup"],
  ])("%s: %s", (reason, words) => {
    expect(explainReason(reason)).toBe(words);
  });

  it("what `missed` says is true of Latest, too (D8)", () => {
    const newest = "it was missed, and only the newest missed occurrence is started";
    expect(explainReason("missed", { missed: "Latest" })).toBe(newest);
    expect(explainReason("missed", { missed: "None" })).toBe(
      "it was missed, and missed occurrences are not started late",
    );
    expect(explainReason("due", { missed: "Latest" })).toBe("it is due");
    const text = explainDecision(
      decideSchedule(schedule({ missed: "Latest" }), [], { now: at("12:03") }),
    );
    expect(text).toContain(`2 expired, because ${newest}`);
    expect(text).toContain(
      "created report-202610131203, on time; it replaces the missed occurrences since 2026-10-13T12:01Z (2)",
    );
  });
});

describe("an occurrence that was held before an edit or a suspension", () => {
  const forbid = schedule({ schedule: "0 * * * *", concurrencyPolicy: "Forbid" });
  const whileBusy = (state: ScheduleState, time: string) =>
    decideSchedule(state, running("r1"), { now: at(time) });

  it("is explained by the timing that it came due under", () => {
    const spec = { ...forbid.spec, schedule: "30 * * * *" };
    const held = whileBusy(updateSchedule(forbid, spec, { now: at("14:10") }).schedule, "14:40");
    const started = decideSchedule(held.schedule, [], { now: at("14:50") });
    expect(explainOccurrence([held], at("13:00"))).toBe(
      "2026-10-13T13:00Z: held, still due, because a run of this schedule is active (r1)",
    );
    expect(explainOccurrence([held, started], at("13:00"))).toContain(
      "created report-202610131300",
    );
    expect(explainOccurrence([held], at("13:30"))).toContain("0 * * * * does not match");
  });

  it("does not make an occurrence of the suspension look held", () => {
    const suspended = suspendSchedule(forbid, { now: at("13:10") }).schedule;
    const held = whileBusy(resumeSchedule(suspended, { now: at("14:10") }).schedule, "15:00");
    expect(explainOccurrence([held], at("13:00"))).toContain("held, still due");
    expect(explainOccurrence([held], at("14:00"))).toContain("nothing, because");
  });
});

describe("what a run waited for", () => {
  const run = { id: "report-2", dueAt: at("12:02"), createdAt: at("12:03:30") };
  const earlier = { id: "report-1", dueAt: at("12:01"), createdAt: at("12:01") };
  const others = [{ ...earlier, startedAt: at("12:01"), endedAt: at("12:03:29") }];
  const pause = { since: at("11:59"), until: at("12:03:30") };

  it("one that did not wait has nothing to tell", () => {
    const onTime = { ...run, createdAt: at("12:02:01"), startedAt: at("12:02:04") };
    expect(explainWait(onTime, { policy: "Queue", others, pause })).toBeUndefined();
  });

  it.each([
    [{ policy: "Queue", others }, "because report-1 was active until 2026-10-13T12:03:29Z"],
    [{ policy: "Forbid", others }, "because report-1 was active until 2026-10-13T12:03:29Z"],
    [{ policy: "Allow", others }, "as nothing decided it before"],
    [{ policy: "Queue", others: [earlier] }, "as nothing decided it before"],
    [{ pause }, "because all schedules were paused until 2026-10-13T12:03:30Z"],
    [{ pause: { ...pause, since: at("12:02:10") } }, "as nothing decided it before"],
  ] as const)("held back with %j: %s", (facts, why) => {
    const [due, created] = ["2026-10-13T12:02Z", "2026-10-13T12:03:30Z"];
    expect(explainWait(run, facts)).toBe(
      `due at ${due}, created at ${created} (1 min 30 s later, ${why}), not begun yet`,
    );
  });

  it("created on time, and begun later", () => {
    const waited = { ...run, createdAt: at("12:02") + 40, startedAt: at("12:03:30") + 50 };
    expect(explainWait(waited)).toBe(
      "due at 2026-10-13T12:02Z, created at 2026-10-13T12:02Z, " +
        "begun at 2026-10-13T12:03:30Z (1 min 30 s later, once a worker or node took it)",
    );
  });

  it.each([
    ["12:03:29", "in its turn after report-1"],
    ["12:02:30", "once a worker or node took it"],
  ])("with its turn at %s, it begins %s", (time, cause) => {
    const waited = { ...run, createdAt: at("12:02"), turnAt: at(time), startedAt: at("12:03:30") };
    const older = { ...earlier, id: "report-0", endedAt: at("12:01:50") };
    expect(explainWait(waited, { others: [older, ...others] })).toContain(`later, ${cause})`);
  });
});
