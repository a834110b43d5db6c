import { describe, expect, it } from "vitest";
import { type Decision, decideSchedule, explainDecision, replayDecision } from "../src/index.ts";
import { occurrenceName } from "../src/internal.ts";
import { at, created, others, running, schedule } from "./example-schedule.ts";

describe("names and evidence", () => {
  it("a run's name holds the UTC occurrence, whatever zone or pass (D10)", () => {
    const name = "atlas-report-schedule-202610130900";
    expect(occurrenceName("atlas-report-schedule", at("09:00"))).toBe(name);
    const zones = [
      { schedule: "0 9 * * *", timezone: "UTC" },
      { schedule: "0 11 * * *", timezone: "Europe/Belgrade" },
    ];
    for (const zone of zones) {
      const state = schedule({ name: "atlas-report-schedule", ...zone }, at("08:00"));
      for (const now of [at("09:00"), at("17:00")]) {
        expect(decideSchedule(state, [], { now }).outcomes[0]).toMatchObject({ runName: name });
      }
    }
  });

  it("a name that another's Job holds: held, and created once it is free (D10)", () => {
    const now = at("12:02");
    const taken = decideSchedule(schedule(), [], { now, namesInUse: ["report-202610131201"] });
    expect(created(taken)).toEqual([]);
    expect(others(taken)).toEqual([
      "hold 12:01-12:01 x1 nameTaken",
      "hold 12:02-12:02 x1 afterHeld",
    ]);
    expect(taken.wake).toEqual({ kind: "at", at: at("12:03") });
    expect(created(decideSchedule(taken.schedule, [], { now }))).toEqual(["12:01", "12:02"]);
  });

  it("runs are named after the schedule: a spec has no other name for them (D10)", () => {
    const { outcomes } = decideSchedule(schedule({ name: "nightly" }), [], { now: at("12:01") });
    expect(outcomes[0]).toMatchObject({ runName: "nightly-202610131201" });
  });

  const incident = (): Decision =>
    decideSchedule(
      {
        ...schedule(
          {
            schedule: "0 9 * * 1-5",
            timezone: "Europe/Belgrade",
            concurrencyPolicy: "Forbid",
          },
          at("00:00", "2026-10-12"),
        ),
        lastScheduleAt: at("07:00", "2026-10-12"),
      },
      running("r1"),
      { now: at("07:00:05") },
    );

  it("evidence has the seven facts, as instants and as text in both zones (D9a)", () => {
    const { evidence } = incident();
    expect(evidence).toMatchObject({
      schedule: {
        spec: { schedule: "0 9 * * 1-5", timezone: "Europe/Belgrade" },
        lastScheduleAt: at("07:00", "2026-10-12"),
      },
      baseAt: at("07:00", "2026-10-12"),
      now: at("07:00:05"),
      due: [at("07:00")],
      active: [{ id: "r1", status: "running" }],
    });
    expect(evidence.zoneData).not.toBe("");
    const text = explainDecision(incident()).split("\n");
    expect(text).toEqual(
      expect.arrayContaining([
        "expression: 0 9 * * 1-5",
        `zone: Europe/Belgrade (zone data ${evidence.zoneData})`,
        "base: 2026-10-12T07:00Z (2026-10-12T09:00+02:00)",
        "now: 2026-10-13T07:00:05Z (2026-10-13T09:00+02:00)",
        "due: 2026-10-13T07:00Z (2026-10-13T09:00+02:00)",
        "active runs: r1 (running)",
        "last checkpoint: 2026-10-12T07:00Z (2026-10-12T09:00+02:00)",
      ]),
    );
  });

  it("evidence tells a backlog from a new occurrence, where a count cannot (D9a)", () => {
    const now = at("12:03");
    const backlog = decideSchedule(schedule({ missedScheduleLimit: 1 }), [], { now });
    const fresh = decideSchedule({ ...schedule(), lastScheduleAt: at("12:02") }, [], { now });
    expect([created(backlog), created(fresh)]).toEqual([["12:01"], ["12:03"]]);
    expect([backlog.evidence.baseAt, fresh.evidence.baseAt]).toEqual([at("12:00"), at("12:02")]);
    expect(explainDecision(backlog)).toContain("late by 2 min: a backlog, not a new occurrence");
    expect(explainDecision(fresh)).toContain("created report-202610131203, on time");
  });

  it("the evidence alone reproduces the decision (D9a)", () => {
    const decision = incident();
    const stored = JSON.parse(JSON.stringify(decision.evidence));
    // A zone that no data knows: the replay would throw if it read zone data.
    stored.schedule.spec.timezone = "Nowhere/Removed";
    const replayed = replayDecision(stored);
    expect(replayed.outcomes).toEqual(decision.outcomes);
    expect(replayed.wake).toEqual(decision.wake);
    expect(replayDecision(JSON.parse(JSON.stringify(decision.evidence)))).toEqual(decision);
  });
});
