import { isOver, streamReader, type WatchOptions } from "../api/stream-reader.ts";
import { DEFAULT_WAIT_SECONDS } from "../api/wait-for.ts";
import type { WatchCalls } from "../api/watch.ts";
import { rangeError } from "../errors/errors.ts";
import { isInHandler } from "../model/handler-frame.ts";
import { sleep } from "../model/real-timers.ts";
import type { Runtime } from "../runtime/context.ts";
import { mutex } from "../runtime/mutex.ts";
import type { StreamPage } from "../stores/streams.ts";

/** How often a Job is read while another call runs its handler. */
const RUNNING_POLL_MS = 2;

/**
 * Implements `watch` for the test scheduler. A reader that has nothing to read calls `advance`,
 * which runs Jobs and moves the clock until `isDone`, or for the default timeout of `waitFor`.
 */
export function virtualWatch(
  ready: () => Promise<Runtime>,
  advance: (isDone: () => Promise<boolean>) => Promise<void>,
): WatchCalls["watch"] {
  /** Keeps one reader from moving the clock while another runs a handler. */
  const exclusively = mutex();
  return (id: string, options?: WatchOptions) => {
    const inTurn = isInHandler() ? mutex() : exclusively;
    return streamReader(id, options, async (key, checkReading) => {
      const runtime = await ready();
      const read = async (after: number): Promise<StreamPage | undefined> => {
        checkReading();
        return (await runtime.store.streams.pages([{ ...key, after }]))[0];
      };
      const changed = async ({ count, progress, isClaimed }: StreamPage): Promise<void> => {
        if (isClaimed) return sleep(RUNNING_POLL_MS);
        const isDone = async (): Promise<boolean> => {
          const page = await read(count);
          if (page === undefined || page.isClaimed || isOver(page)) return true;
          return page.count !== count || page.progress !== progress;
        };
        await inTurn(async () => {
          if (!(await isDone())) await advance(isDone);
        });
        if (await isDone()) return;
        const what = `${id} has neither emitted nor finished within ${DEFAULT_WAIT_SECONDS} s`;
        throw rangeError("timeout", `${what}: advance the clock with runUntil, or ask whyJob`);
      };
      return { runtime, feed: { read, changed, release: () => undefined } };
    });
  };
}
