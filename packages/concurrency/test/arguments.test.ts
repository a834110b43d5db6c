import { describe, expect, it } from "vitest";
import {
  createSchedule,
  decideSchedule,
  dueSet,
  nextOccurrenceOf,
  resetCheckpoint,
  resumeSchedule,
  suspendSchedule,
  updateSchedule,
} from "../src/index.ts";
import { schedule } from "./example-schedule.ts";

describe("arguments that are no instant are named", () => {
  const state = schedule();
  const bad = "2026-10-13T12:00Z" as unknown as number;

  it.each([
    ["createSchedule", "now", () => createSchedule(state.spec, { uid: "s1", now: bad })],
    ["updateSchedule", "now", () => updateSchedule(state, state.spec, { now: bad })],
    ["suspendSchedule", "now", () => suspendSchedule(state, { now: bad })],
    ["resumeSchedule", "now", () => resumeSchedule(state, { now: bad })],
    ["resetCheckpoint", "at", () => resetCheckpoint(state, { at: bad })],
    ["nextOccurrenceOf", "now", () => nextOccurrenceOf(state, { now: bad })],
    ["dueSet", "now", () => dueSet(state, { now: bad })],
    ["decideSchedule", "now", () => decideSchedule(state, [], { now: bad })],
  ])("%s: %s", (_, argument, call) => {
    expect(call).toThrow(TypeError);
    expect(call).toThrow(`${argument} must be epoch milliseconds, found "2026-10-13T12:00Z"`);
  });

  it("the error for a Date says what to pass instead", () => {
    const now = new Date(0) as unknown as number;
    expect(() => decideSchedule(state, [], { now })).toThrow(
      "now must be epoch milliseconds, found a Date: pass now.getTime()",
    );
  });

  it("a uid that is no text is refused", () => {
    const uid = 7 as unknown as string;
    expect(() => createSchedule(state.spec, { uid, now: 0 })).toThrow(
      "uid must be a non-empty string",
    );
  });
});
