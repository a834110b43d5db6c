// One worker beside members that the test plays. Its clock stands still, so no poll helps.

import { setImmediate } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import { LEAVE_MS } from "../src/runtime/rotation.ts";
import { emitter, type NewsListener, type PeerChannel } from "../src/stores/notifications.ts";
import type { InternalStore } from "../src/stores/store.ts";
import { START } from "./support/exchange.ts";
import { memoryStore } from "./support/internal-stores.ts";
import { gate, started } from "./support/started.ts";

/** Lets everything happen that needs no timer. */
async function settle(): Promise<void> {
  for (let i = 0; i < 30; i += 1) await setImmediate();
}

async function member({ concurrency = 1, peers = ["!peer"], limits = {} } = {}) {
  vi.useFakeTimers({ now: START, toFake: ["setTimeout", "clearTimeout", "Date", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const messages = emitter<[readonly string[]]>();
  const news = emitter<Parameters<NewsListener>>();
  /** The announcements that have been sent, and the starts of handlers. */
  const log: string[] = [];
  let team = "";
  let wire: Promise<void> | undefined;
  const channel: PeerChannel = {
    isConnected: () => true,
    listen: messages.listen,
    async send(message) {
      await Promise.all([wire, setImmediate()]);
      team = message[1] ?? "";
      log.push(message[0] ?? "");
      messages.emit(message);
    },
  };
  const inner = memoryStore(Date.now);
  const store = { ...inner, onNews: news.listen, peers: channel };
  const held = gate();
  const render = (): Promise<void> => {
    log.push("start");
    return held.opened;
  };
  const { scheduler } = await started(
    { render: { ...limits, handler: render } },
    { store: store as InternalStore, concurrency },
  );
  await settle();
  const hear = async (kind: string, ...fields: readonly string[]): Promise<void> => {
    messages.emit([kind, team, ...fields]);
    await settle();
  };
  const notify = async (ticket?: number): Promise<void> => {
    news.emit("jobs", ["render"], ticket);
    await settle();
  };
  for (const peer of peers) await hear("available", peer);
  log.length = 0;
  onTestFinished(held.open);
  return {
    scheduler,
    log,
    hear,
    notify,
    finish: () => Promise.all([held.open(), settle()]),
    /** The peers sort before the worker, so the last index is its own. */
    async enqueue(count: number, ticket?: number): Promise<void> {
      await scheduler.enqueueMany(Array(count).fill({ work: "render" }));
      await notify(ticket);
    },
    /** Announcements wait until the returned function is called. */
    stall(): () => void {
      const { open, opened } = gate();
      wire = opened;
      onTestFinished(open);
      return open;
    },
  };
}

it.each([
  { concurrency: 1, jobs: 1 },
  { concurrency: 2, jobs: 5 },
  { concurrency: 1, jobs: 1, limits: { rateLimit: { starts: 5, perSeconds: 1 } } },
])("a member leaves before it fills its slots, and returns once: %j", async (row) => {
  const { enqueue, finish, log } = await member(row);
  await enqueue(row.jobs);
  await finish();
  expect(log).toEqual(["unavailable", ...Array(row.jobs).fill("start"), "available"]);
});

it.each([{ concurrency: 10 }, { peers: [] }])("nothing is announced with %j", async (options) => {
  const { enqueue, finish, log } = await member(options);
  await enqueue(1);
  await finish();
  expect(log).toEqual(["start"]);
});

it("a Job waits only briefly for an announcement that cannot be sent", async () => {
  const { enqueue, stall, log } = await member();
  stall();
  await enqueue(1);
  expect(log).toEqual([]);
  await vi.advanceTimersByTimeAsync(LEAVE_MS);
  await settle();
  expect(log).toEqual(["start"]);
});

it("a Job under a rate limit does not wait for it, because its start is counted", async () => {
  const { enqueue, stall, log } = await member({
    limits: { rateLimit: { starts: 5, perSeconds: 1 } },
  });
  stall();
  await enqueue(1);
  expect(log).toEqual(["start"]);
});

it("whether a Job may still start is checked after the announcement", async () => {
  const { scheduler, enqueue, stall, log } = await member();
  const send = stall();
  await enqueue(1);
  const stopped = scheduler.stop();
  send();
  await stopped;
  expect(log).toEqual(["unavailable"]);
});

it("the turns of the last member are shared until it is heard again", async () => {
  const { enqueue, hear, finish, log } = await member({ concurrency: 2 });
  const starts = (): number => log.filter((entry) => entry === "start").length;
  await enqueue(2);
  await finish();
  await enqueue(1, 0);
  expect(starts()).toBe(3);
  await hear("available", "!peer");
  await enqueue(1, 0);
  expect(starts()).toBe(3);
});

it.each([
  { heard: "the same ticket", fields: ["3"], starts: [] },
  { heard: "an earlier ticket", fields: ["2"], starts: ["start"] },
  { heard: "no stated ticket", fields: [], starts: ["start"] },
])("the next member takes over unless the leaver was caught up: $heard", async (row) => {
  const { enqueue, hear, log } = await member({ concurrency: 10, peers: ["!a", "!b"] });
  await enqueue(1, 3);
  await hear("unavailable", "!b", ...row.fields);
  expect(log).toEqual(row.starts);
});

type Member = Awaited<ReturnType<typeof member>>;

it.each([
  { after: "a notification", wake: ({ notify }: Member) => notify(2) },
  { after: "taking over", wake: ({ hear }: Member) => hear("unavailable", "!b") },
])("a member waits for a delayed Job that it finds after $after", async ({ wake }) => {
  const worker = await member({ concurrency: 10, peers: ["!a", "!b"] });
  const { scheduler, notify, log } = worker;
  // The last Job that this worker has seen is gone, and its time has passed.
  const { id } = await scheduler.enqueue({ work: "render", delaySeconds: 5 });
  await notify(2);
  await scheduler.cancel(id);
  vi.setSystemTime(START + 6_000);
  await scheduler.enqueue({ work: "render", delaySeconds: 0.1 });
  await wake(worker);
  await vi.advanceTimersByTimeAsync(100);
  await settle();
  expect(log).toEqual(["start"]);
});

it("a member that has lost the race for a delayed Job leaves the next to the winner", async () => {
  const { scheduler, notify, log } = await member({ concurrency: 10 });
  const { id } = await scheduler.enqueue({ work: "render", delaySeconds: 0.1 });
  await scheduler.enqueue({ work: "render", delaySeconds: 0.2 });
  await notify(1);
  await scheduler.cancel(id);
  for (const ms of [100, 100]) {
    await vi.advanceTimersByTimeAsync(ms);
    await settle();
  }
  expect(log).toEqual([]);
  await notify(1);
  expect(log).toEqual(["start"]);
});
