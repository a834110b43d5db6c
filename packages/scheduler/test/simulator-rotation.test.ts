import { describe, expect, it } from "vitest";
import type { Journal } from "../simulator/journal.ts";
import { brokenLaws } from "../simulator/laws.ts";
import { compileLibrary } from "../simulator/process.ts";
import type { Action, Scenario, Step } from "../simulator/scenario.ts";
import { simulate } from "../simulator/simulate.ts";

const program = await compileLibrary();
const enqueue = (afterMs: number, fields = {}): Step => {
  const args = [{ work: "a", input: { calls: [] }, ...fields }, {}];
  return { afterMs, machine: 0, action: { kind: "call", method: "enqueue", args } };
};
const stream = (afterMs: number): readonly Step[] =>
  Array.from({ length: 20 }, (_, i) => enqueue(i === 0 ? afterMs : 100));
const run = (fields: Partial<Scenario>): Promise<Journal> =>
  simulate(program, {
    seed: 1,
    machines: 3,
    release: { work: { a: {} }, leaseSeconds: 9 },
    hasRotation: true,
    steps: [],
    ...fields,
  });

describe("simulated workers in a rotation", () => {
  /** The exchanges for the Jobs of a stream, and the polls at rest. */
  async function countExchanges(fields: Partial<Scenario>): Promise<readonly number[]> {
    const { storeCalls, calls, end } = await run({ ...fields, steps: stream(5_000) });
    const exchanges = storeCalls.filter(({ name }) => name === "exchange");
    const spans = [{ from: calls[0]?.from ?? 0, to: 8_000 }, end?.idle ?? { from: 0, to: 0 }];
    return spans.map(({ from, to }) => exchanges.filter(({ at }) => at >= from && at < to).length);
  }

  it("claim and poll no more often than one worker, unlike those without it", async () => {
    const [claims = 0, polls = 0] = await countExchanges({ machines: 1 });
    const [sharedClaims, sharedPolls] = await countExchanges({ machines: 5 });
    expect(sharedClaims).toBeLessThanOrEqual(claims + 1);
    expect(sharedPolls).toBeLessThanOrEqual(polls + 1);
    const [ownClaims] = await countExchanges({ machines: 5, hasRotation: false });
    expect(ownClaims).toBeGreaterThan(2 * claims);
  });

  it("lose their turns in an outage, and get them back afterwards", async () => {
    const outage: Step = { afterMs: 3_000, machine: 1, action: { kind: "outage", ms: 20_000 } };
    const journal = await run({ steps: [outage, ...stream(1_000), ...stream(30_000)] });
    const processes = journal.attempts.map(({ process }) => process);
    expect(new Set(processes.slice(0, 20))).toEqual(new Set([0, 2]));
    expect(new Set(processes.slice(20))).toEqual(new Set([0, 1, 2]));
    expect(brokenLaws(journal)).toEqual([]);
  });
});

describe("the law progress", () => {
  it.each(["retry", "rerun"] as const)(
    "does not count the wait for a call of %s",
    async (method) => {
      const action: Action = { kind: "call", method, args: ["#0", {}] };
      const failing = enqueue(0, { input: { calls: [{ end: "throw" }] } });
      const journal = await run({ steps: [failing, { afterMs: 10_000, machine: 0, action }] });
      expect([journal.attempts.length, brokenLaws(journal)]).toEqual([2, []]);
    },
  );

  it.each<Action>([
    { kind: "crash", ms: 0 },
    { kind: "deploy" },
    { kind: "outage", ms: 500 },
    { kind: "loseReplies", count: 1 },
    { kind: "stepClock", ms: -2_000 },
  ])("excuses a late start only for a lease after a $kind", async (action) => {
    const steps = [{ afterMs: 1_000, machine: 1, action }, enqueue(2_000), enqueue(15_000)];
    const journal = await run({ steps });
    const delayed = (index: number): readonly string[] => {
      const copy = structuredClone(journal);
      const { from = 0 } = copy.attempts[index] ?? {};
      Object.assign(copy.attempts[index] ?? {}, { from: from + 5_000, to: from + 5_000 });
      return brokenLaws(copy, ["progress"]);
    };
    expect([brokenLaws(journal), delayed(0), delayed(1)]).toEqual([[], [], ["progress"]]);
  });
});
