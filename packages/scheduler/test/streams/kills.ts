import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { keeping } from "../../src/handlers/steps/kept.ts";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import type { StoreAt } from "../contracts/flow.ts";
import { START } from "../support/dashboard.ts";
import { interceptAll } from "../support/intercept.ts";

const LEASE_SECONDS = 3_600;
const FOREVER = new Promise<never>(() => {});
const MORTAL = /^(exchange|saveJobs|loadJobs|jobData\.|waits\.|streams\.|wakes\.(checks|commit))/;

/** A step emits `count` values in each try, and its first `failures` tries then fail. */
const steps = fc.record({ count: fc.nat(3), failures: fc.nat(1), isAwaited: fc.boolean() });
const plans = fc.record({
  parts: fc.array(
    fc.oneof(
      fc.record({ outside: fc.integer({ min: 1, max: 3 }) }),
      fc.record({ parallel: fc.array(steps, { minLength: 1, maxLength: 2 }) }),
      fc.constant({ wait: true }),
    ),
    { minLength: 1, maxLength: 6 },
  ),
  /** For each process, how many points it passes before it is killed. */
  lives: fc.array(fc.nat(70), { maxLength: 4 }),
  /** For each connection of the reader in turn, how many entries it takes. */
  connections: fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 1, maxLength: 4 }),
  keepsHandlers: fc.boolean(),
});

type Plan = typeof plans extends fc.Arbitrary<infer T> ? T : never;

/** Kills workers before and after any call of the store and any `emit`, while a reader follows. */
export function streamKillsProperty(name: string, storeAt: StoreAt, numRuns: number): void {
  const title = `with kills and reconnections, a reader gets each value once and in order on ${name}`;
  it(title, { timeout: 600_000 }, () => {
    const { minCalls } = keeping;
    onTestFinished(() => void Object.assign(keeping, { minCalls }));
    return fc.assert(
      fc.asyncProperty(plans, (plan) => check(storeAt, plan)),
      { numRuns: Number(process.env.FC_RUNS ?? numRuns) },
    );
  });
}

/** A value of a step names its run, so a value that a reset should have voided shows. */
function handlerOf({ parts }: Plan, point: () => unknown, runs: Map<string, number>) {
  return async ({ emit, step }: HandlerContext): Promise<string[]> => {
    const expected: string[] = [];
    for (const [i, part] of parts.entries()) {
      if ("wait" in part) await step("wait", () => {}, { key: `${i}`, delaySeconds: 1 });
      for (let n = 0; "outside" in part && n < part.outside; n += 1) {
        expected.push(`${i}:${n}`);
        await emit(`${i}:${n}`);
      }
      if (!("parallel" in part)) continue;
      const calls = part.parallel.map(({ count, failures, isAwaited }, j) => {
        const key = `${i}.${j}`;
        const model = async (): Promise<string[]> => {
          const run = (runs.get(key) ?? 0) + 1;
          runs.set(key, run);
          const values = Array.from({ length: count }, (_, n) => `${key}:${n} of run ${run}`);
          for (const value of values) {
            const emitted = emit(value);
            if (isAwaited) await emitted.then(() => setImmediate());
            await point();
          }
          if (run <= failures) throw new Error("down");
          return values;
        };
        return step("model", model, { key, backoffLimit: 1 });
      });
      expected.push(...(await Promise.all(calls)).flat());
    }
    return expected;
  };
}

async function check(storeAt: StoreAt, plan: Plan): Promise<void> {
  keeping.minCalls = plan.keepsHandlers ? 0 : Infinity;
  const clock = { now: START };
  const store = storeAt(() => clock.now);
  const client = createScheduler({ store, onEvent() {} });
  const { id } = await client.enqueue({ work: "agent", backoffLimit: 10 });
  const runs = new Map<string, number>();

  /** Shows what a page would, and fails for a value that arrives twice. */
  async function read(): Promise<string[]> {
    let shown: { value: string; source: string }[] = [];
    const received = new Set<unknown>();
    let after: string | undefined;
    for (let turn = 0; ; turn += 1) {
      let left = plan.connections[turn % plan.connections.length] as number;
      for await (const entry of client.watch(id, { after })) {
        after = entry.cursor;
        if (entry.type === "end") return shown.map(({ value }) => value);
        if (entry.type === "progress") throw new Error("the handler has reported no progress");
        const source = `${entry.step} ${entry.key}`;
        if (entry.type === "reset") shown = shown.filter((one) => one.source !== source);
        else if (received.has(entry.value)) throw new Error(`${entry.value} has arrived twice`);
        else shown.push({ value: `${entry.value}`, source });
        if (entry.type === "value") received.add(entry.value);
        if (--left === 0) break;
      }
    }
  }

  async function runProcess(life: number): Promise<void> {
    const death = Promise.withResolvers<void>();
    const inFlight = new Set<unknown>();
    let left = life;
    const point = (): Promise<never> | undefined => {
      if (--left >= 0) return undefined;
      death.resolve();
      return FOREVER;
    };
    const mortal = interceptAll(store, (method, proceed) => {
      if (method === "close") return Promise.resolve();
      if (!MORTAL.test(method)) return proceed();
      if (point()) return FOREVER;
      const running = Promise.resolve(proceed());
      inFlight.add(running);
      return running.then((result) => point() ?? result);
    });
    const work = { agent: handlerOf(plan, point, runs) };
    const options = { leaseSeconds: LEASE_SECONDS, graceSeconds: 0, onEvent() {} };
    const scheduler = createScheduler({ store: mortal, work, ...options });
    const live = async (): Promise<void> => {
      for (; (await scheduler.runDue()).nextDueAt; clock.now += 60_000)
        if ((await client.job(id, { steps: false }))?.status === "succeeded") break;
      await scheduler.stop();
    };
    await Promise.race([live(), death.promise]);
    await Promise.allSettled(inFlight);
    clock.now += 3 * LEASE_SECONDS * 1000;
  }

  const reading = Promise.allSettled([read()]);
  for (const life of [...plan.lives, Infinity]) await runProcess(life);
  const job = await client.job(id, { steps: false });
  if (job?.status !== "succeeded") await client.stop();
  const [outcome] = await reading;
  await client.stop();
  expect(job?.status).toBe("succeeded");
  if (outcome.status === "rejected") throw outcome.reason;
  // The values of parallel steps may alternate, so they are compared step by step.
  const partOf = (value: string): number => Number.parseInt(value, 10);
  const sourceOf = (value: string): number => Number.parseFloat(value);
  expect(outcome.value.map(partOf)).toEqual(outcome.value.map(partOf).toSorted((a, b) => a - b));
  expect(outcome.value.toSorted((a, b) => sourceOf(a) - sourceOf(b))).toEqual(job?.result);
}
