import { describe, expect, it } from "vitest";
import { type ActiveRun, decideSchedule, stopRequest } from "../src/index.ts";
import { at, created, others, running, schedule } from "./example-schedule.ts";

describe("Skip, Queue, Supersede", () => {
  const every5 = { schedule: "*/5 * * * *", concurrencyPolicy: "Skip", missed: "None" } as const;

  it("due while the last run goes on: skipped, and gone (D7)", () => {
    let state = schedule(every5, at("12:04"));
    const seen: string[] = [];
    const step = (time: string, active: readonly ActiveRun[]): void => {
      const decision = decideSchedule(state, active, { now: at(time) });
      seen.push(`${time} ${[...created(decision), ...others(decision)].join()}`);
      state = decision.schedule;
    };
    step("12:05", []);
    step("12:10", [{ id: "r1205", status: "pending" }]);
    step("12:15", running("r1205"));
    step("12:17", []);
    step("12:20", []);
    expect(seen).toEqual([
      "12:05 12:05",
      "12:10 skip 12:10-12:10 x1 activeRun",
      "12:15 skip 12:15-12:15 x1 activeRun",
      "12:17 ",
      "12:20 12:20",
    ]);
  });

  it("each skip has its own record, with the active run in its evidence (D9)", () => {
    const decision = decideSchedule(schedule(every5, at("12:09")), running("r1205"), {
      now: at("12:10"),
    });
    expect(decision.outcomes).toEqual([
      {
        outcome: "skip",
        firstAt: at("12:10"),
        lastAt: at("12:10"),
        count: 1,
        countIsExact: true,
        reason: "activeRun",
      },
    ]);
    expect(decision.evidence.active).toEqual(running("r1205"));
  });

  it("Skip is not Forbid: the same input decided by both (D5, D7)", () => {
    const table = (["Skip", "Forbid"] as const).map((concurrencyPolicy) => {
      let state = schedule({ schedule: "*/5 * * * *", concurrencyPolicy }, at("12:05"));
      return [at("12:10"), at("12:15"), at("12:18")].map((now) => {
        const decision = decideSchedule(state, now < at("12:17") ? running("r1") : [], { now });
        state = decision.schedule;
        return [...created(decision), ...others(decision)];
      });
    });
    expect(table).toEqual([
      [["skip 12:10-12:10 x1 activeRun"], ["skip 12:15-12:15 x1 activeRun"], []],
      [["hold 12:10-12:10 x1 activeRun"], ["hold 12:10-12:15 x2 activeRun"], ["12:10", "12:15"]],
    ]);
  });

  it("Supersede waits until the old run has stopped (D7)", () => {
    const state = schedule({ concurrencyPolicy: "Supersede" });
    const now = at("12:01");
    const asked = decideSchedule(state, running("r1"), { now });
    expect([asked.stopRunIds, created(asked)]).toEqual([["r1"], []]);
    expect(stopRequest(asked)).toBe("cancelRequested");
    expect(asked.wake).toEqual({ kind: "runEnd" });
    const stopping = decideSchedule(asked.schedule, [{ id: "r1", status: "stopping" }], { now });
    expect([stopping.stopRunIds, created(stopping)]).toEqual([[], []]);
    expect(created(decideSchedule(stopping.schedule, [], { now: at("12:01:40") }))).toEqual([
      "12:01",
    ]);
  });

  it("Queue starts one at a time, oldest first, and loses none (D7)", () => {
    const now = at("12:03");
    let state = schedule({ concurrencyPolicy: "Queue" });
    const started: string[] = [];
    for (let turn = 0; turn < 3; turn++) {
      const free = decideSchedule(state, [], { now });
      expect(created(free)).toHaveLength(1);
      started.push(...created(free));
      const busy = decideSchedule(free.schedule, running("r1"), { now });
      expect(created(busy)).toEqual([]);
      expect(busy.wake.kind).toBe(turn === 2 ? "at" : "runEnd");
      state = busy.schedule;
    }
    expect(started).toEqual(["12:01", "12:02", "12:03"]);
  });
});
