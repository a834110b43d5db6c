import { readFileSync } from "node:fs";
import { beforeAll, describe, expect, it } from "vitest";
import { compareSchedulers } from "../simulator/agreement.ts";
import { DEFECTS } from "../simulator/defects.ts";
import type { Attempt, Journal } from "../simulator/journal.ts";
import { brokenLaws } from "../simulator/laws.ts";
import { compileLibrary, partsOf, sourceWith } from "../simulator/process.ts";
import {
  type Action,
  type Behaviour,
  type Method,
  type Release,
  type Scenario,
  START,
  type Step,
} from "../simulator/scenario.ts";
import { scenarioOf } from "../simulator/seeds.ts";
import { simulate } from "../simulator/simulate.ts";
import { createScheduler } from "../src/index.ts";
import { memoryStore } from "../src/testing.ts";

const program = await compileLibrary();

const step = (afterMs: number, action: Action): Step => ({ afterMs, machine: 0, action });
const call = (afterMs: number, method: Method, ...args: unknown[]) =>
  step(afterMs, { kind: "call", method, args });
const enqueue = (fields: object, ...calls: Behaviour[]) =>
  call(10, "enqueue", { work: "a", input: { calls }, ...fields });

describe("the simulator", () => {
  it("generates every method of a scheduler but watch", async () => {
    const scenarios = await Array.fromAsync({ length: 600 }, (_, seed) => scenarioOf(seed));
    const actions = scenarios.flatMap(({ steps }) => steps.map((one) => one.action));
    const generated = actions.flatMap((one): readonly string[] => {
      if (one.kind === "call") return [one.method];
      if (one.kind !== "deploy") return [];
      return one.release?.registers ? ["start", "register", "stop"] : ["start", "stop"];
    });
    const methods = Object.keys(createScheduler({ store: memoryStore(Date.now) }));
    expect([...generated, "watch"]).toEqual(expect.arrayContaining(methods));
  });

  it.each([false, true])("repeats its journal with hasRotation %s", async (hasRotation) => {
    const scenario: Scenario = {
      seed: 7,
      hasRotation,
      machines: 2,
      release: { work: { a: { concurrency: { global: 2 } } }, concurrency: 1, leaseSeconds: 3 },
      steps: [
        step(0, { kind: "delay", ms: 20 }),
        ...Array.from({ length: 6 }, () => enqueue({}, { ms: 2_000 })),
        step(500, { kind: "crash", ms: 0 }),
        step(3_000, { kind: "loseReplies", count: 2 }),
      ],
    };
    const journal = await simulate(program, scenario);
    expect(journal.attempts.map(({ outcome }) => outcome)).toContain("crashed");
    expect(journal.end?.counts.a).toMatchObject({ succeeded: 6 });
    expect(brokenLaws(journal)).toEqual([]);
    expect(await simulate(program, scenario)).toEqual(journal);
    expect((await simulate(program, { ...scenario, seed: 8 })).attempts).not.toEqual(
      journal.attempts,
    );
  });
});

describe("the fixes that --undo reverts", () => {
  it.each(Object.entries(DEFECTS))("%s is in the source", (_, defect) => {
    for (const { path, contents } of partsOf(defect).map(sourceWith)) {
      expect(contents).not.toBe(readFileSync(path, "utf8"));
    }
  });

  const later = { startAt: START + 20_000 };
  const named = { id: "x", ttlSecondsAfterFinished: 0 };
  const debounce = { key: "k", seconds: 0 };
  const wait = (ms: number) => call(ms, "workers");
  const backoff = { kind: "Constant", delaySeconds: 9 };
  const doomed = enqueue({ backoffLimit: 1, backoff, activeDeadlineSeconds: 5 }, { end: "throw" });
  const failing = enqueue({ debounce }, { end: "throw" });

  it.each<[string, string, Step[], Partial<Release>?]>([
    ["will-retry-ignores-deadline", "promises", [doomed], { work: { a: { onError: true } } }],
    ["last-attempt-ignores-backoff", "promises", [doomed]],
    ["expired-id-is-taken", "ids", [enqueue(named), wait(200), enqueue(named)]],
    [
      "retry-runs-older-input",
      "newest-input",
      [failing, wait(500), failing, call(500, "retry", "#0")],
    ],
    [
      "after-extends-deadline",
      "times",
      [enqueue(later), enqueue({ ...later, work: "b", after: ["#0"], activeDeadlineSeconds: 1 })],
    ],
    [
      "run-due-holds-dependents",
      "starts",
      [
        enqueue({}, { ms: 300 }),
        enqueue({}, { ms: 8_000 }),
        enqueue({ after: ["#0"] }),
        call(100, "runDue", { maxSeconds: 10 }),
      ],
      { isScript: true },
    ],
  ])("%s breaks the law %s", async (name, law, steps, fields) => {
    const scenario = { seed: 1, machines: 1, release: { work: { a: {} }, ...fields }, steps };
    const broken = await compileLibrary(DEFECTS[name]);
    expect(brokenLaws(await simulate(broken, scenario))).toEqual([law]);
    expect(brokenLaws(await simulate(program, scenario))).toEqual([]);
  });
});

it("an attempt is aborted before another worker can take over its lease", async () => {
  for (let afterMs = 0; afterMs < 450; afterMs += 90) {
    const { attempts } = await simulate(program, {
      seed: 1,
      machines: 2,
      release: { work: { a: {} }, leaseSeconds: 9 },
      steps: [
        { ...step(0, { kind: "outage", ms: 1_000 }), machine: 1 },
        call(afterMs, "enqueue", { work: "a", input: { calls: [{ ms: 60_000 }] } }),
        step(100, { kind: "outage", ms: 40_000 }),
      ],
    });
    const [first, next] = attempts as [Attempt, Attempt];
    expect([first.abortCode, first.abortedAt <= next.from]).toEqual(["leaseLost", true]);
  }
});

it.each([1, 7, 13])("the test scheduler agrees with a worker on seed %i", async (seed) => {
  const { journal, difference } = await compareSchedulers(await scenarioOf(seed));
  expect([journal.calls.length > 0, difference]).toEqual([true, undefined]);
});

describe("a law detects an altered journal", () => {
  let journal: Journal;
  beforeAll(async () => {
    const a = { ordered: true, rateLimit: { starts: 1, perSeconds: 1 } };
    const steps = [
      enqueue({ id: "x", group: "g", activeDeadlineSeconds: 5 }, { ms: 300, step: "before" }),
      enqueue({ id: "y", group: "g", unique: "k" }),
      call(3_000, "enqueue", { work: "a", after: ["#0"], input: { calls: [] } }),
      call(10_000, "pauseWork", "a", {}),
    ];
    journal = await simulate(program, { seed: 1, machines: 1, release: { work: { a } }, steps });
  });
  const again = (attempt: Attempt, fields = {}) => ({
    ...attempt,
    from: 5_000,
    to: 5_001,
    ...fields,
  });

  it.each<[string, (journal: Journal, x: Attempt, y: Attempt) => unknown]>([
    ["errors", (j) => Object.assign(j.calls[0] ?? {}, { error: new Error("broken") })],
    ["lost-jobs", (j) => Object.assign(j.end ?? {}, { jobs: j.end?.jobs.slice(1) })],
    ["repeats", (j, x) => j.attempts.push(again(x))],
    ["retries", (j, x) => j.attempts.push(again(Object.assign(x, { outcome: "threw" })))],
    ["steps", (j, x) => j.attempts.push(again(x))],
    [
      "snoozes",
      (j, x) => {
        x.outcome = "snoozed";
        j.events.push({
          type: "job.failed",
          at: 0,
          message: "",
          namespace: "default",
          jobId: "x",
          error: "snoozed",
        });
      },
    ],
    ["hooks", (j) => j.hookCalls.push({ runId: "x", key: "k" })],
    ["concurrency", (_, x) => Object.assign(x, { to: 5_000 })],
    ["rates", (_, x, y) => Object.assign(y, { from: x.from + 500 })],
    ["order", (j, x) => j.attempts.push(again(x))],
    [
      "keys",
      (j, _, y) => j.attempts.push(again(Object.assign(y, { to: 6_000 }), { job: "other" })),
    ],
    ["times", (_, x) => Object.assign(x, { from: 6_000 })],
    ["transactions", (j) => Object.assign(j.calls[0] ?? {}, { transaction: "rollback" })],
    ["dependencies", (_, x) => Object.assign(x, { outcome: "threw" })],
    ["pauses", (j, x) => j.attempts.push(again(x, { from: 20_000 }))],
    ["refusals", (_, x) => Object.assign(x, { refusal: { seconds: 6, scope: "queue" } })],
    [
      "occurrences",
      (j, x) => j.attempts.push(again(Object.assign(x, { scheduledAt: 0 }), { job: "other" })),
    ],
    [
      "waits",
      (j) => Object.assign(j.end?.jobs[0] ?? {}, { status: "pending", wait: { reason: "ready" } }),
    ],
    ["counts", (j) => Object.assign(j.end ?? {}, { jobs: j.end?.jobs.slice(1) })],
  ])("%s", (law, alter) => {
    expect(brokenLaws(journal)).toEqual([]);
    const copy = structuredClone(journal);
    alter(copy, ...(copy.attempts as [Attempt, Attempt]));
    expect(brokenLaws(copy)).toContain(law);
  });
});
