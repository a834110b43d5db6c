import { expect, it } from "vitest";
import { callsOf } from "../../src/inspect/step-entries.ts";

const HASH = "a-b_0123456789XY";
const CREATED = { call: "c:1", count: 2, budget: 0 };

const read = (name: string, value: unknown) =>
  callsOf([{ kind: "step", name, at: 5, value: JSON.stringify({ value, order: 3 }) }]);

it.each(["due", "race", "error"])("a %s entry is no call", (kind) => {
  expect(read(`pay (${kind} ${HASH})`, 1)).toEqual([]);
  expect(read(`pay 7 (key ${HASH}) (message) (${kind} ${HASH})`, 1)).toEqual([]);
});

it.each([
  ["pay", "step", "pay"],
  ["pay (due soon)", "step", "pay (due soon)"],
  ["count (children)", "step", "count (children)"],
  [`pay 7 (key ${HASH})`, "step", "pay 7"],
  ["paid (message)", "message", "paid"],
  [`paid 7 (key ${HASH}) (message)`, "message", "paid 7"],
])("%s is a %s with the label %s", (name, kind, label) => {
  expect(read(name, 1)).toEqual([{ kind, name, label, at: 5, result: 1 }]);
});

it.each([
  ["rows (children)", "rows"],
  [`rows 7 (key ${HASH}) (children)`, "rows 7"],
])("%s is a call of children, without its internal fields", (name, label) => {
  expect(read(name, { ...CREATED, list: "hash" })).toEqual([
    { kind: "children", name, label, at: 5, result: CREATED },
  ]);
});
