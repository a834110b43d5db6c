import { expect, onTestFinished } from "vitest";
import { createScheduler, type JobHandlers, type SchedulerOptions } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";

export type MakeStore = (now: () => number) => InternalStore;
type Options = Omit<SchedulerOptions<JobHandlers>, "store">;
type Query = Record<string, string | undefined>;

export const START = Date.parse("2026-10-13T12:00Z");

/** A service on a virtual clock. Each `get` or `post` goes to a new replica, uncached. */
export async function serviceOn(make: MakeStore, options: Options = {}) {
  const clock = { now: START };
  const store = make(() => clock.now);
  const connect = (more: Partial<SchedulerOptions<JobHandlers>> = {}) => {
    const defaults = { authorize: () => true, onEvent() {}, graceSeconds: 0, leaseSeconds: 3600 };
    const replica = createScheduler({ store, ...defaults, ...options, ...more });
    onTestFinished(() => replica.stop({ drainSeconds: 0 }));
    return replica;
  };
  const scheduler = connect();
  await scheduler.counts();
  const send = (method: string, path: string, query: Query = {}, { handler } = connect()) => {
    const url = `http://localhost/api/${path}?${new URLSearchParams(JSON.parse(JSON.stringify(query)))}`;
    return handler(new Request(url, { method, headers: { "content-type": "application/json" } }));
  };
  const json = (method: string) => async (path: string, query?: Query, via?: typeof scheduler) => {
    const response = await send(method, path, query, via);
    const text = await response.text();
    expect(response.status, text).toBe(200);
    return JSON.parse(text);
  };
  return {
    clock,
    store,
    scheduler,
    connect,
    send,
    get: json("GET"),
    post: json("POST"),
    async enqueue(
      count: number,
      jobOf: (index: number) => Parameters<typeof scheduler.enqueue>[0],
    ) {
      for (let first = 0; first < count; first += 1000) {
        const length = Math.min(1000, count - first);
        await scheduler.enqueueMany(Array.from({ length }, (_, i) => jobOf(first + i)));
      }
    },
  };
}

export const hang = () => new Promise(() => {});
export function failWith({ input }: { input: { error: string } }) {
  throw new Error(input.error);
}
