import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, RateLimitError } from "../../../src/index.ts";
import type { Exchange } from "../../../src/stores/exchange.ts";
import type { InternalStore } from "../../../src/stores/store.ts";
import { intercept } from "../../support/intercept.ts";

import { gate, started } from "../../support/started.ts";
import { sqlite } from "../../support/stores.ts";
import { waitUntil } from "../../support/time.ts";
import { blockEventLoop, useVirtualTime } from "../../support/virtual-time.ts";

const BOUND = 250;
const BACKLOG = 1_200;
/** A link this slow makes a worker with empty Jobs want all that it may prefetch. */
const LINK_MS = 20;

useVirtualTime();

/** Waiting Jobs, and workers whose reservations are observed. */
async function backlog(count = BACKLOG, linkMs = LINK_MS) {
  const { store, end } = await sqlite();
  onTestFinished(end);
  const client = createScheduler({ store });
  onTestFinished(() => client.stop());
  await client.enqueueMany(Array.from({ length: count }, (_, i) => ({ work: "a", id: `j${i}` })));
  const ran: string[] = [];
  const seen = { mostHeld: 0 };
  /** `act` runs in each attempt, and gets the Jobs that its worker holds unstarted. */
  function connect(act: (held: ReadonlySet<string>) => unknown = () => {}) {
    const held = new Set<string>();
    const exchange: Exchange = async (request) => {
      const [result] = await Promise.all([store.exchange(request), sleep(linkMs)]);
      for (const { record } of result.jobs) if (!record.worker) held.add(record.id);
      seen.mostHeld = Math.max(seen.mostHeld, held.size);
      return result;
    };
    const saveJobs: InternalStore["saveJobs"] = (writes, ...rest) => {
      for (const { before } of writes) held.delete(before.id);
      return store.saveJobs(writes, ...rest);
    };
    const a = ({ runId }: JobContext) => {
      held.delete(runId);
      ran.push(runId);
      return act(held);
    };
    return {
      work: { a },
      store: intercept(store, { saveJobs, exchange }, { mayBeUnused: true }),
    };
  }
  function start(concurrency: number, act?: Parameters<typeof connect>[0]) {
    const { work, store } = connect(act);
    return started(work, { store, concurrency });
  }
  const all = () => store.listJobs({ limit: 10_000 });
  const reserved = async () => (await all()).filter(({ reservedUntil }) => reservedUntil);
  const succeeded = (jobs = count) =>
    waitUntil(async () => (await client.counts()).a?.succeeded === jobs, `${jobs} successes`);
  const repeats = (): number => ran.length - new Set(ran).size;
  return { client, ran, seen, connect, start, reserved, succeeded, repeats };
}

/** Calls `act` in the first attempt that has most of the bound reserved behind it. */
function onceFull(act: (held: ReadonlySet<string>) => unknown = () => {}) {
  const { open, opened } = gate();
  let isDone = false;
  const inAttempt = (held: ReadonlySet<string>): unknown => {
    if (isDone || held.size < 0.6 * BOUND) return undefined;
    isDone = true;
    open();
    return act(held);
  };
  return { inAttempt, reached: opened };
}

describe.each([1, 10])("the default prefetch with concurrency %i", (slots) => {
  it("holds up to 250 empty Jobs", async () => {
    const { start, seen, succeeded, repeats } = await backlog();
    await start(slots);
    await succeeded();
    expect([seen.mostHeld, repeats()]).toEqual([BOUND, 0]);
  });

  it.each([
    [25, 2 * slots],
    [100, 0],
  ])("reserves Jobs of %i ms within its horizon: at most %i", async (ms, most) => {
    const { start, seen, succeeded } = await backlog(30 + 20 * slots, 5);
    await start(slots, () => sleep(ms));
    await succeeded();
    expect(seen.mostHeld).toBeLessThanOrEqual(most);
    expect(seen.mostHeld > 0).toBe(most > 0);
  });

  it("repeats no attempt when one blocks the event loop within its lease", async () => {
    const { start, succeeded, repeats } = await backlog();
    const { inAttempt, reached } = onceFull(() => blockEventLoop(25_000));
    await Promise.all([start(slots, inAttempt), start(slots, inAttempt)]);
    await reached;
    await succeeded();
    expect(repeats()).toBe(0);
  });

  it("starts no reserved Job after a RateLimitError, until the pause ends", async () => {
    const { client, ran, start, reserved, succeeded, repeats } = await backlog();
    let startedBefore = 0;
    const { inAttempt, reached } = onceFull(() => {
      startedBefore = ran.length;
      throw new RateLimitError({ seconds: 600 });
    });
    const { eventOf } = await start(slots, inAttempt);
    await reached;
    await eventOf("work.paused");
    await waitUntil(async () => (await reserved()).length === 0);
    // The other slots are filled before the error is seen.
    expect(ran.length - startedBefore).toBeLessThan(slots);
    await client.resumeWork("a");
    await succeeded();
    expect(repeats()).toBe(1);
  });

  it("starts only Jobs that were reserved or on their way after pauseWork", async () => {
    const { client, ran, start, reserved, succeeded, repeats } = await backlog(2 * BACKLOG);
    const { inAttempt, reached } = onceFull();
    await Promise.all([start(slots, inAttempt), start(slots, inAttempt)]);
    await reached;
    await client.pauseWork("a");
    const startedBefore = ran.length;
    await waitUntil(async () => (await reserved()).length === 0);
    expect(ran.length - startedBefore).toBeLessThanOrEqual(2 * (BOUND + slots));
    await client.resumeWork("a");
    await succeeded();
    expect(repeats()).toBe(0);
  });

  it("reports truly whether each reserved Job was cancelled before it ran", async () => {
    const { client, ran, start, succeeded } = await backlog();
    const hang = gate();
    let ids: readonly string[] = [];
    const { inAttempt, reached } = onceFull((held) => {
      ids = [...held].filter((_, i) => i % 20 === 0);
    });
    await start(slots, (held) => inAttempt(held) ?? (ids.length > 0 && hang.opened));
    await reached;
    const unstarted = ids.slice(1);
    expect(await Promise.all(unstarted.map((id) => client.cancel(id)))).not.toContain(false);
    hang.open();
    await succeeded(BACKLOG - unstarted.length);
    expect(ran.filter((id) => unstarted.includes(id))).toEqual([]);
  });

  it("starts an urgent Job after those that were reserved before it", async () => {
    const { client, ran, start, succeeded } = await backlog();
    const { inAttempt, reached } = onceFull();
    await start(slots, inAttempt);
    await reached;
    await client.enqueue({ work: "a", id: "urgent", priority: 10 });
    const startedBefore = ran.length;
    await succeeded(BACKLOG + 1);
    expect(ran.indexOf("urgent") - startedBefore).toBeLessThanOrEqual(BOUND + slots);
  });

  it("releases its Jobs to another worker when they become slow", async () => {
    const { start, succeeded, repeats } = await backlog();
    const hang = gate();
    let isSlow = false;
    const { inAttempt, reached } = onceFull(() => {
      isSlow = true;
    });
    await start(slots, (held) => inAttempt(held) ?? (isSlow && hang.opened));
    await reached;
    await start(slots);
    await succeeded(BACKLOG - slots);
    hang.open();
    await succeeded();
    expect(repeats()).toBe(0);
  });

  it("leaves nothing reserved after stop, and runDue runs the rest", async () => {
    const { ran, connect, start, reserved, repeats } = await backlog();
    const { inAttempt, reached } = onceFull();
    const { scheduler } = await start(slots, inAttempt);
    await reached;
    await scheduler.stop();
    expect(await reserved()).toEqual([]);
    const count = BACKLOG - ran.length;
    const script = createScheduler(connect());
    onTestFinished(() => script.stop());
    expect(await script.runDue({ concurrency: slots })).toEqual({ count, timedOut: false });
    expect([ran.length, repeats(), await reserved()]).toEqual([BACKLOG, 0, []]);
  });

  it("leaves nothing reserved when runDue runs out of time", async () => {
    const { connect, reserved, repeats } = await backlog();
    const { inAttempt } = onceFull(() => sleep(6_000));
    const script = createScheduler(connect(inAttempt));
    onTestFinished(() => script.stop());
    const result = await script.runDue({ concurrency: slots, maxSeconds: 5 });
    expect([result.timedOut, repeats(), await reserved()]).toEqual([true, 0, []]);
  });
});
