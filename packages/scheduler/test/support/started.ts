import { onTestFinished } from "vitest";
import {
  createScheduler,
  type JobHandlers,
  type SchedulerEvent,
  type SchedulerOptions,
} from "../../src/index.ts";
import { internalOf } from "../../src/stores/store.ts";
import { memoryStore } from "../../src/testing.ts";
import { waitUntil } from "./time.ts";

type StartOptions = { concurrency?: number; prefetch?: boolean | number };

/** A started scheduler that records its events and stops with the test. */
export async function started(
  work: JobHandlers,
  { concurrency, prefetch, ...options }: Partial<SchedulerOptions> & StartOptions = {},
) {
  const events: SchedulerEvent[] = [];
  const store = internalOf(options.store ?? memoryStore(Date.now));
  const onEvent = (event: SchedulerEvent) => void events.push(event);
  const scheduler = createScheduler({ onEvent, graceSeconds: 0.1, ...options, store, work });
  onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
  await scheduler.start({ concurrency, prefetch });
  const reaches = (id: string, status: string) =>
    waitUntil(async () => (await scheduler.job(id))?.status === status, `${id} being ${status}`);
  const eventOf = async (wanted: SchedulerEvent["type"]) => {
    await waitUntil(() => events.some(({ type }) => type === wanted), wanted);
    return events.find(({ type }) => type === wanted) as SchedulerEvent;
  };
  return { scheduler, store, events, reaches, eventOf };
}

/** A promise that the test resolves. */
export function gate(): { open: () => void; opened: Promise<void> } {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>();
  return { open, opened };
}
