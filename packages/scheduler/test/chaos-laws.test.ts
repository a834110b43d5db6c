import { expect, it } from "vitest";
import { type Attempt, type Entry, flowViolations } from "../chaos/flow-laws.ts";

const LIMITS = {
  plain: {},
  limited: { concurrency: { global: 2, perGroup: 1, perProcess: 1 } },
  ordered: { ordered: true },
  metered: { rateLimit: { starts: 1, perSeconds: 1 }, concurrency: { global: 1 } },
};
const start = (run: string, work: string, more: Partial<Attempt> = {}): Entry => ({
  type: "attempt.start",
  run,
  work,
  at: 0,
  pid: 1,
  ...more,
});
const ran = (...args: Parameters<typeof start>): Entry[] => [
  start(...args),
  { type: "attempt.end", run: args[0], pid: 1 },
];
const [group, debounceKey] = ["g", "k"];

it.each<[string, Entry[]]>([
  ["a: 2 attempts at once in its Job", [start("a", "plain"), start("a", "plain", { pid: 2 })]],
  [
    "3: 3 attempts at once in its handler",
    [1, 2, 3].map((pid) => start(`${pid}`, "limited", { pid })),
  ],
  [
    "2: 2 attempts at once in its group",
    [1, 2].map((pid) => start(`${pid}`, "limited", { pid, group })),
  ],
  ["b: 2 attempts at once in its group", ["a", "b"].map((run) => start(run, "ordered", { group }))],
  ["b: 2 attempts at once in its process", [start("a", "limited"), start("b", "limited")]],
  [
    "b: 2 attempts at once in its debounce key",
    ["a", "b"].map((run) => start(run, "plain", { debounceKey })),
  ],
  [
    "1: started after a later Job of g",
    [1, 2, 1].flatMap((sequence) => ran(`${sequence}`, "ordered", { group, sequence })),
  ],
  [
    "1: started after a later Job of k",
    [2, 1].flatMap((sequence) => ran(`${sequence}`, "plain", { debounceKey, sequence })),
  ],
  ["a: 3 starts within 900 ms", [0, 1, 900, 1001].flatMap((at) => ran("a", "metered", { at }))],
  [
    "a: ran again after it had succeeded",
    [{ type: "succeeded", run: "a", pid: 2 }, start("a", "plain")],
  ],
  [
    "b: never ran to its end",
    [...ran("a", "plain"), start("b", "plain"), { type: "enqueued", runs: ["a", "b"], pid: 1 }],
  ],
  [
    "k: no run followed request 2",
    [
      ...ran("a", "plain", { debounceKey, sequence: 1 }),
      { type: "debounced", debounceKey, sequence: 2, pid: 1 },
    ],
  ],
])("the chaos run reports %s", (violation, journal) => {
  expect(flowViolations(journal, LIMITS)).toEqual([violation]);
});

it("the chaos run accepts a second attempt after the process of the first has died", () => {
  const journal: Entry[] = [
    start("a", "ordered", { group, pid: 2 }),
    { type: "died", pid: 2 },
    ...ran("a", "ordered", { group }),
  ];
  expect(flowViolations(journal, LIMITS)).toEqual([]);
});
