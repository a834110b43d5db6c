import * as fc from "fast-check";
import { expect, it } from "vitest";
import { createScheduler, defineWork } from "../../src/index.ts";
import type { StoreAt } from "../contracts/flow.ts";
import { START } from "../support/dashboard.ts";
import { interceptAll } from "../support/intercept.ts";

const LEASE_SECONDS = 3_600;
const FOREVER = new Promise<never>(() => {});

const plans = fc.record({
  /** The steps of a group run in parallel. `mail` has no undo function. */
  groups: fc.array(fc.array(fc.constantFrom("hotel", "car", "mail"), { maxLength: 3 }), {
    minLength: 1,
    maxLength: 4,
  }),
  ending: fc.constantFrom("failure", "cancellation"),
  /** Whether a kill during the handler fails the Job. */
  countsLost: fc.boolean(),
  /** For each process, how many points it passes before it is killed. */
  lives: fc.array(fc.nat(90), { minLength: 1, maxLength: 6 }),
});

type Plan = typeof plans extends fc.Arbitrary<infer T> ? T : never;

/** Kills processes before and after any call of the store, a step or an undo function. */
export function undoKillsProperty(name: string, storeAt: StoreAt, numRuns: number): void {
  const title = `with kills at any point, each step is undone after its successors on ${name}`;
  it(title, { timeout: 600_000 }, () =>
    fc.assert(
      fc.asyncProperty(plans, (plan) => check(storeAt, plan)),
      { numRuns },
    ),
  );
}

async function check(storeAt: StoreAt, { groups, ending, countsLost, lives }: Plan): Promise<void> {
  const clock = { now: START };
  const store = storeAt(() => clock.now);
  /** The keys of the steps in the order in which the store has taken their results. */
  const stored = new Map<string, number>();
  const calls: string[] = [];
  let kills = 0;

  async function runProcess(life: number): Promise<void> {
    const death = Promise.withResolvers<void>();
    const inFlight = new Set<unknown>();
    let left = life;
    const point = (): Promise<never> | undefined => {
      left -= 1;
      if (left >= 0) return undefined;
      death.resolve();
      return FOREVER;
    };
    const mortal = interceptAll(store, (method, proceed, values) => {
      if (method === "close") return Promise.resolve();
      if (
        !/^(exchange|saveJobs|loadJobs|jobData\.|waits\.|wakes\.(checks|commit)|lapsedJobs)/.test(
          method,
        )
      )
        return proceed();
      const call = async (): Promise<unknown> => {
        const result = await proceed();
        if (/writeStep/i.test(method)) noteStored(values.flat(), result);
        return result;
      };
      if (point()) return FOREVER;
      const running = call();
      inFlight.add(running);
      return running.then((result) => point() ?? result);
    });
    const undo = async ({ key = "" }): Promise<void> => {
      await point();
      calls.push(key);
      await point();
    };
    const trip = defineWork({
      defaults: { backoffLimit: 0, countsLost },
      async handler({ step, receive }) {
        for (const [i, names] of groups.entries())
          await Promise.all(names.map((one, j) => step(one, point, { key: `${one}.${i}.${j}` })));
        if (ending === "failure") throw new Error("declined");
        await receive("approval", { timeoutSeconds: 1e8 });
      },
      undo: { hotel: undo, car: undo },
      onFailed: () => void calls.push("onFailed"),
    });
    const options = { leaseSeconds: LEASE_SECONDS, graceSeconds: 0, onEvent() {} };
    const scheduler = createScheduler({ store: mortal, work: { trip }, ...options });
    const live = async (): Promise<void> => {
      await scheduler.enqueue({ work: "trip", id: "t" });
      await scheduler.runDue();
      await scheduler.cancel("t");
      await scheduler.runDue();
      await scheduler.stop();
    };
    await Promise.race([live(), death.promise]);
    await Promise.allSettled(inFlight);
    if (left < 0) kills += 1;
    clock.now += 3 * LEASE_SECONDS * 1000;
  }

  function noteStored(values: readonly unknown[], result: unknown): void {
    const entries = values.map((one) => Object(one).entry ?? one).filter((one) => one.kind);
    for (const [i, { name, value }] of entries.entries()) {
      const key = /^\w+ ((?:hotel|car)\S+) \(key [^ ]+$/.exec(name)?.[1];
      if (key && [result].flat()[i]) stored.set(key, JSON.parse(value).position.order);
    }
  }

  for (const life of [...lives, Infinity, Infinity, Infinity]) await runProcess(life);
  const [job] = await store.loadJobs([{ namespace: "default", id: "t" }]);
  await store.close();
  const newestFirst = [...stored].sort(([, a], [, b]) => b - a).map(([key]) => key);
  const expected = [...newestFirst, ...(job?.status === "failed" ? ["onFailed"] : [])];
  expect(calls.filter((call, i) => call !== calls[i - 1])).toEqual(expected);
  expect(calls.length).toBeLessThanOrEqual(expected.length + kills);
}
