import { setTimeout } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import { claimJobs } from "../support/claims.ts";
import { START } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

/** The Job `first`, followed by `a` and `b`, on workers with one slot. All are due. */
async function queueOf(storeAt: StoreAt, first: object = {}, others: object = {}) {
  let now = START;
  const shared = storeAt(() => now);
  const store = { ...shared, async close() {} };
  const client = createScheduler({ store });
  await client.enqueue({ work: "w", id: "first", ...first });
  for (const id of ["a", "b"]) {
    now += 10_000;
    await client.enqueue({ work: "w", id, ...others });
  }
  const starts: string[] = [];
  /** Runs the queue, or with `stops` stops the worker during the first Job. */
  const run = async (stops = false) => {
    now += 1_000;
    let stopping: Promise<void> | undefined;
    async function w({ id, signal }: HandlerContext) {
      starts.push(id);
      if (!stops) return;
      stopping = worker.stop({ drainSeconds: 0 });
      await setTimeout(600_000, undefined, { signal });
    }
    const worker = createScheduler({ store, work: { w }, onEvent() {} });
    await worker.runDue({ concurrency: 1 });
    await stopping;
    return starts;
  };
  /** A worker claims the next Job and dies, and one without its handler notices that. */
  const crash = async () => {
    const [job] = await claimJobs(store, {
      works: ["w"],
      worker: "dead",
      limit: 1,
      leaseMs: 1_000,
    });
    starts.push(`${job?.id}`);
    now += 2_000;
    await createScheduler({ store, work: { other() {} }, onEvent() {} }).runDue();
  };
  return { run, crash, client };
}

export function interruptedJobsContract(name: string, storeAt: StoreAt): void {
  describe.each([
    ["a Job", {}, {}],
    ["a delayed Job", { delaySeconds: 5 }, {}],
    ["a Job with a priority", { priority: 1 }, { priority: 1 }],
    ["a Job in a group", { group: "g" }, { group: "g" }],
  ])(`on ${name}, %s keeps its place`, (_, first, others) => {
    it("after each stop", async () => {
      const { run } = await queueOf(storeAt, first, others);
      for (const stops of [true, true]) await run(stops);
      expect(await run()).toEqual(["first", "first", "first", "a", "b"]);
    });

    it("after the loss of its worker, and a stop after that", async () => {
      const { run, crash } = await queueOf(storeAt, first, others);
      await crash();
      await run(true);
      expect(await run()).toEqual(["first", "first", "first", "a", "b"]);
    });
  });

  describe(`on ${name}, a Job lets the others pass`, () => {
    it("once it has lost two workers in a row", async () => {
      const { run, crash } = await queueOf(storeAt);
      await crash();
      await crash();
      expect(await run()).toEqual(["first", "first", "a", "b", "first"]);
    });

    it("during the backoff of a loss that counts", async () => {
      const backoff = { kind: "Constant", delaySeconds: 60 };
      const { run, crash } = await queueOf(storeAt, { countsLost: true, backoffLimit: 3, backoff });
      await crash();
      expect(await run()).toEqual(["first", "a", "b"]);
    });
  });

  it(`on ${name}, an interrupted Job is due from its start time, not its creation`, async () => {
    const { run, client } = await queueOf(storeAt, { delaySeconds: 5 });
    await run(true);
    expect((await client.job("first"))?.dueAt).toEqual(new Date(START + 5_000));
  });
}
