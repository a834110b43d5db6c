import { describe, expect, it } from "vitest";
import { resetCheckpoint } from "../src/edit/schedule.ts";
import {
  decideSchedule,
  parseScheduleState,
  restoreSchedule,
  resumeSchedule,
  suspendSchedule,
  updateSchedule,
} from "../src/index.ts";
import { skipAbsence } from "../src/internal.ts";
import { at, clock, created, dueBy, others, running, schedule } from "./example-schedule.ts";

describe("edits are not retroactive (D2a)", () => {
  const state = schedule();
  const now = at("12:03:30");

  it.each([
    ["the expression", { schedule: "*/2 * * * *" }],
    ["the zone", { timezone: "Asia/Kolkata" }],
    ["daylight saving", { dst: "Literal" }],
    ["the text, but not the fields", { schedule: "0-59 * * * *" }],
  ] as const)("changing %s keeps what is due under the old spec", (_, change) => {
    const edit = updateSchedule(state, { ...state.spec, ...change }, { now });
    expect(Object.keys(edit)).toEqual(["schedule"]);
    expect(edit.schedule).toMatchObject({ generation: 2, effectiveFrom: now });
    expect(dueBy(edit.schedule, now).map(clock)).toEqual(["12:01", "12:02", "12:03"]);
  });

  it.each([
    ["the policy", { concurrencyPolicy: "Queue" }],
    ["the limit", { missedScheduleLimit: 7 }],
  ] as const)("changing %s is an edit of the spec and keeps what is due", (_, change) => {
    const edit = updateSchedule(state, { ...state.spec, ...change }, { now });
    expect(edit).toEqual({
      schedule: { ...state, spec: { ...state.spec, ...change }, generation: 2 },
    });
    expect(dueBy(edit.schedule, now)).toHaveLength(3);
  });

  it("an equal spec changes nothing, whether defaults are written out or not", () => {
    const spec = { name: "report", schedule: "* * * * *" };
    expect(updateSchedule(state, spec, { now }).schedule).toBe(state);
    expect(updateSchedule(state, { ...spec, timezone: "UTC" }, { now }).schedule).toBe(state);
  });

  it.each([
    ["true omit", false],
    ["true true omit", false],
    ["suspend true omit", true],
    ["true suspend omit", true],
    ["true suspend resume true omit", false],
    ["true suspend false", false],
    ["true forget true omit", true],
  ])("after %s, suspended is %s", (steps, isSuspended) => {
    const spec = { name: "report", schedule: "* * * * *" };
    let current = state;
    for (const step of steps.split(" ")) {
      const { suspendedBy: _, ...ofEarlierRelease } = current;
      if (step === "forget") current = ofEarlierRelease;
      else if (step === "suspend") current = suspendSchedule(current, { now }).schedule;
      else if (step === "resume") current = resumeSchedule(current, { now }).schedule;
      else {
        const suspended = step === "omit" ? undefined : step === "true";
        current = updateSchedule(current, { ...spec, suspended }, { now }).schedule;
      }
      current = parseScheduleState(JSON.parse(JSON.stringify(current)));
    }
    expect(current.spec.suspended).toBe(isSuspended);
  });

  it("a spec that does not say `suspended` leaves a pause alone; `false` ends it", () => {
    const spec = { name: "report", schedule: "* * * * *" };
    const paused = suspendSchedule(state, { now: at("12:01") }).schedule;
    expect(updateSchedule(paused, spec, { now }).schedule).toBe(paused);
    const edited = updateSchedule(paused, { ...spec, concurrencyPolicy: "Queue" }, { now });
    expect(edited.schedule.spec).toMatchObject({ suspended: true, concurrencyPolicy: "Queue" });
    expect(dueBy(edited.schedule, now)).toEqual([]);
    const resumed = updateSchedule(paused, { ...spec, suspended: false }, { now });
    expect(resumed).toMatchObject({ reason: "suspended", passedOver: { count: 2 } });
    expect(resumed.schedule.spec.suspended).toBe(false);
  });

  it("an edit with nothing due stores no backlog", () => {
    const spec = { ...state.spec, schedule: "0 * * * *" };
    const edit = updateSchedule(state, spec, { now: at("12:00:59") });
    expect(edit.schedule).not.toHaveProperty("backlog");
  });

  it("a backlog beyond the limit is decided in parts, and then leaves the state", () => {
    const limited = schedule({ missedScheduleLimit: 2 });
    const edit = updateSchedule(limited, { ...limited.spec, schedule: "0 * * * *" }, { now });
    const first = decideSchedule(edit.schedule, [], { now });
    const second = decideSchedule(first.schedule, [], { now });
    expect([created(first), created(second)]).toEqual([["12:01", "12:02"], ["12:03"]]);
    expect(second.schedule).not.toHaveProperty("backlog");
    expect(second.wake).toEqual({ kind: "at", at: at("13:00") });
  });

  it("an edit while the clock is behind never moves effectiveFrom back", () => {
    const ahead = updateSchedule(state, { ...state.spec, schedule: "0 * * * *" }, { now }).schedule;
    const again = updateSchedule(ahead, state.spec, { now: at("12:01") });
    expect(again.schedule.effectiveFrom).toBe(now);
    expect(again.passedOver).toBeUndefined();
  });

  it("one decision has the occurrences of the old timing and of the new one", () => {
    const edit = updateSchedule(state, { ...state.spec, schedule: "*/2 * * * *" }, { now });
    const decision = decideSchedule(edit.schedule, [], { now: at("12:06") });
    expect(created(decision)).toEqual(["12:01", "12:02", "12:03", "12:04", "12:06"]);
    expect(others(decision)).toEqual([]);
  });

  it("what a policy held still runs", () => {
    const forbid = schedule({ concurrencyPolicy: "Forbid" });
    const held = decideSchedule(forbid, running("r1"), { now }).schedule;
    const edit = updateSchedule(held, { ...held.spec, schedule: "*/2 * * * *" }, { now });
    const decision = decideSchedule(edit.schedule, [], { now });
    expect(created(decision)).toEqual(["12:01", "12:02", "12:03"]);
  });

  it("a schedule keeps its name", () => {
    const rename = () => updateSchedule(state, { ...state.spec, name: "other" }, { now });
    expect(rename).toThrow(
      expect.objectContaining({
        name: "ScheduleSpecError",
        diagnostics: [
          {
            code: "name.fixed",
            severity: "error",
            message: '"report" cannot become "other", because the names of the runs begin with it',
            pointer: "/name",
            found: "other",
            allowed: ["report"],
            help: "create a schedule with the new name and delete this one",
          },
        ],
      }),
    );
  });

  it("an edit of a suspended schedule that leaves it suspended keeps what is due", () => {
    const suspended = suspendSchedule(state, { now: at("12:00") }).schedule;
    const spec = { ...suspended.spec, missedScheduleLimit: 5 };
    expect(updateSchedule(suspended, spec, { now })).toEqual({
      schedule: { ...suspended, spec, generation: 3 },
    });
  });
});

describe("suspend and resume (D2, D2a)", () => {
  const state = schedule();

  it("an update that flips `suspended` acts as suspend or resume", () => {
    const now = at("12:05");
    const { spec } = state;
    const suspended = updateSchedule(state, { ...spec, suspended: true }, { now });
    expect(suspended).toEqual({
      schedule: { ...suspendSchedule(state, { now }).schedule, suspendedBy: "spec" },
    });
    const resumed = updateSchedule(suspended.schedule, spec, { now: at("12:10:30") });
    expect(resumed).toEqual(resumeSchedule(suspended.schedule, { now: at("12:10:30") }));
    expect(resumed).toMatchObject({ passedOver: { count: 5 }, reason: "suspended" });
  });

  it("a resume passes over what came due under each timing of the suspension", () => {
    const suspended = suspendSchedule(state, { now: at("12:00") }).schedule;
    const edit = updateSchedule(
      suspended,
      { ...suspended.spec, schedule: "*/2 * * * *" },
      { now: at("12:03") },
    );
    expect(edit.passedOver).toBeUndefined();
    const resumed = resumeSchedule(edit.schedule, { now: at("12:05") });
    expect(resumed.passedOver).toMatchObject({
      firstAt: at("12:01"),
      lastAt: at("12:04"),
      count: 4,
    });
  });

  it("the count of what a resume passes over stops at the limit and says so", () => {
    const suspended = schedule({ missedScheduleLimit: 2, suspended: true });
    expect(resumeSchedule(suspended, { now: at("12:03") }).passedOver).toEqual({
      firstAt: at("12:01"),
      lastAt: at("12:03"),
      count: 2,
      countIsExact: false,
    });
  });

  it.each([
    ["11:21", undefined],
    ["13:21", 2],
  ])("runs that Queue held before a suspension start after a resume at %s", (time, count) => {
    let state = schedule({ schedule: "0 * * * *", concurrencyPolicy: "Queue" }, at("09:30"));
    state = decideSchedule(state, running("slow"), { now: at("11:00") }).schedule;
    state = suspendSchedule(state, { now: at("11:20") }).schedule;
    const resumed = resumeSchedule(state, { now: at(time) });
    expect(resumed.passedOver?.count).toBe(count);
    state = resumed.schedule;
    const started = [1, 2, 3].flatMap((minutes) => {
      const decision = decideSchedule(state, [], { now: at(time) + minutes * 60_000 });
      state = decision.schedule;
      return created(decision);
    });
    expect(started).toEqual(["10:00", "11:00"]);
  });

  it("a longer spread does not move a held occurrence into the suspension", () => {
    const hourly = schedule({ schedule: "0 * * * *" });
    const suspended = suspendSchedule(hourly, { now: at("13:00:01") }).schedule;
    const spec = { ...suspended.spec, spreadSeconds: 1800 };
    const edited = updateSchedule(suspended, spec, { now: at("13:10") }).schedule;
    const resumed = resumeSchedule(edited, { now: at("13:40") });
    expect(dueBy(resumed.schedule, at("13:40"))).toEqual([at("13:00")]);
  });

  it("repeated suspend and resume change nothing", () => {
    const now = at("12:05");
    const suspended = suspendSchedule(state, { now }).schedule;
    expect(suspended.generation).toBe(2);
    expect(suspendSchedule(suspended, { now }).schedule).toBe(suspended);
    expect(resumeSchedule(state, { now })).toEqual({ schedule: state });
    expect(resumeSchedule(state, { now }).schedule).toBe(state);
  });

  it("catching up keeps the base, and with it the backlog", () => {
    const suspended = suspendSchedule(state, { now: at("12:00") }).schedule;
    const { schedule: resumed } = resumeSchedule(suspended, { now: at("12:03"), catchUp: true });
    expect(resumed).toEqual({ ...state, generation: 3 });
    expect(created(decideSchedule(resumed, [], { now: at("12:03") }))).toHaveLength(3);
  });
});

describe("a removed schedule that returns (D2a)", () => {
  const state = schedule({ schedule: "*/5 * * * *" });
  const returnAt = (time: string) =>
    skipAbsence(state, { removedAt: at("12:06"), now: at(time), zones: undefined });

  it("catches up on an absence of up to 15 minutes", () => {
    expect(returnAt("12:21")).toEqual({ schedule: state });
  });

  it("passes over a longer absence, and keeps what was due before it", () => {
    const edit = returnAt("12:21:01");
    expect(edit.passedOver).toMatchObject({ firstAt: at("12:10"), lastAt: at("12:20"), count: 3 });
    expect(dueBy(edit.schedule, at("12:25")).map(clock)).toEqual(["12:05", "12:25"]);
  });
});

describe("a clock that ran ahead (D9)", () => {
  const now = at("12:03");

  it("a base in the future decides nothing, says so, and wakes at the next one after it", () => {
    const state = { ...schedule(), lastScheduleAt: at("13:00") };
    const decision = decideSchedule(state, running("r1"), { now });
    expect(decision).toMatchObject({
      outcomes: [],
      stopRunIds: [],
      schedule: state,
      clockBehind: true,
      wake: { kind: "at", at: at("13:01") },
    });
    const suspended = suspendSchedule(state, { now }).schedule;
    expect(decideSchedule(suspended, [], { now })).not.toHaveProperty("clockBehind");
  });

  it("a base that is now is not in the future", () => {
    const decision = decideSchedule(schedule(), [], { now: at("12:00") });
    expect(decision).not.toHaveProperty("clockBehind");
  });

  it("resetting the checkpoint lowers the base and never raises it", () => {
    const state = { ...schedule(), lastScheduleAt: at("13:00"), effectiveFrom: at("12:30") };
    expect(resetCheckpoint(state, { at: now }).schedule).toEqual({
      ...state,
      lastScheduleAt: now,
      effectiveFrom: now,
    });
    expect(resetCheckpoint(state, { at: at("12:45") }).schedule).toEqual({
      ...state,
      lastScheduleAt: at("12:45"),
    });
    expect(resetCheckpoint(state, { at: at("13:00") }).schedule).toBe(state);
    expect(resetCheckpoint(state, { at: at("14:00") }).schedule).toBe(state);
    const young = schedule({}, at("13:00"));
    expect(resetCheckpoint(young, { at: now }).schedule).toEqual({ ...young, lastScheduleAt: now });
    const edited = { ...schedule(), lastScheduleAt: at("12:01"), effectiveFrom: at("13:00") };
    expect(resetCheckpoint(edited, { at: now }).schedule).toEqual({
      ...edited,
      effectiveFrom: now,
    });
  });

  it("occurrences that the ledger holds are left out, one by one or as an interval", () => {
    const decided = [
      at("12:02"),
      { firstAt: at("12:04"), lastAt: at("12:06"), count: 3, countIsExact: true },
      { firstAt: at("12:05"), lastAt: at("12:07"), count: 3, countIsExact: true },
    ];
    const decision = decideSchedule(schedule(), [], { now: at("12:09"), decided });
    expect(created(decision)).toEqual(["12:01", "12:03", "12:08", "12:09"]);
    const early = decideSchedule(schedule(), [], { now: at("12:03"), decided });
    expect(early.wake).toEqual({ kind: "at", at: at("12:08") });
  });

  it.each(["Latest", "Supersede"] as const)("%s takes the newest that is not decided", (rule) => {
    const decided = [at("12:03"), at("12:02")];
    const spec = rule === "Latest" ? { missed: rule } : { concurrencyPolicy: rule };
    const decision = decideSchedule(schedule(spec), [], { now, decided });
    expect(created(decision)).toEqual(["12:01"]);
    const all = [...decided, at("12:01")];
    expect(decideSchedule(schedule(spec), [], { now, decided: all }).outcomes).toEqual([]);
  });
});

describe("a schedule that was restored from a backup (S2)", () => {
  const now = at("12:03:30");

  it("starts nothing that came due until now, and goes on from there", () => {
    const edit = restoreSchedule(schedule(), { now });
    expect(edit).toMatchObject({ reason: "restored", passedOver: { count: 3 } });
    expect(edit.schedule.generation).toBe(1);
    expect(dueBy(edit.schedule, now)).toEqual([]);
    expect(dueBy(edit.schedule, at("12:04"))).toEqual([at("12:04")]);
    expect(restoreSchedule(edit.schedule, { now })).toEqual({ schedule: edit.schedule });
  });

  it("stays suspended, and catches up nothing from before when it is resumed", () => {
    const paused = suspendSchedule(schedule(), { now: at("12:01") }).schedule;
    const restored = restoreSchedule(paused, { now }).schedule;
    expect(restored.spec.suspended).toBe(true);
    const resumed = resumeSchedule(restored, { now: at("12:05"), catchUp: true }).schedule;
    expect(dueBy(resumed, at("12:05"))).toEqual([at("12:04"), at("12:05")]);
  });
});
