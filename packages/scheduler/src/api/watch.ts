import { isStoreError } from "../errors/errors.ts";
import type { ProgressOf, StreamValueOf } from "../model/contract.ts";
import type { Defined } from "../model/enqueued-job.ts";
import type { WorkByName } from "../model/handler-context.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { type JobKey, keyText } from "../model/records.ts";
import { batched } from "../runtime/batcher.ts";
import { type Cancel, systemClock } from "../runtime/clock.ts";
import type { Runtime } from "../runtime/context.ts";
import type { StreamPage, StreamPosition, StreamStore } from "../stores/streams.ts";
import { type JobWatcher, POLL_MS, type Subscription } from "./job-watcher.ts";
import {
  type StreamEntry,
  type StreamFeed,
  streamReader,
  type WatchOptions,
} from "./stream-reader.ts";
import { stoppedDuring } from "./wait-for.ts";

export interface WatchCalls<W extends WorkByName = WorkByName> {
  /**
   * Reads a Job's stream in any process: each value once and in order, and then the Job's end. It
   * reads only as fast as it is iterated. The iteration rejects with `notFound` if the Job does not
   * exist or is deleted, with `invalidArgument` for another Job's cursor, with the reason of
   * `signal`, and with `notOpen` if this scheduler stops.
   */
  watch(
    jobId: string,
    options?: WatchOptions & { readonly work?: undefined },
  ): AsyncIterableIterator<StreamEntry>;
  /** The same with the Job's definition, which types the entries. Another Job is refused. */
  watch<Work extends Defined | (keyof W & string)>(
    jobId: string,
    options: WatchOptions & { readonly work: Work },
  ): AsyncIterableIterator<
    EntryOf<0 extends 1 & Work ? unknown : Work extends keyof W ? W[Work] : Work>
  >;
}

type EntryOf<Work> = StreamEntry<StreamValueOf<Work>, ProgressOf<Work>>;

/** How long a reader stays subscribed after it was told, while nobody asks for its next entry. */
const IDLE_MS = 1_000;
/** The most pages that one statement reads. */
const MAX_PAGES = 50;
const OUTAGES: readonly string[] = ["unreachable", "locked", "poolExhausted"];

/** Implements `watch` for a scheduler with a real clock. `close` ends the open readers. */
export function jobStreams(
  ready: () => Promise<Runtime>,
  watcher: JobWatcher,
): WatchCalls & { close(): void } {
  let closing = new AbortController();
  let readPage: ReadPage | undefined;
  /** The feeds that are subscribed, each with the function that ends its subscription. */
  const subscribed = new Set<() => void>();
  const feedOf = (runtime: Runtime, key: JobKey, checkOpen: () => void): StreamFeed => {
    readPage ??= sharedPages(runtime.store.streams);
    const read = readPage;
    let subscription: Subscription | undefined;
    let cancelTimer: Cancel | undefined;
    let hasChanged = false;
    let hasRead = false;
    let wake: (() => void) | undefined;
    const after = (ms: number, run: () => void): void => {
      cancelTimer?.();
      cancelTimer = inNeutralContext(() => systemClock.after(ms, run));
    };
    const release = (): void => {
      cancelTimer?.();
      subscription?.leave();
      subscription = undefined;
      subscribed.delete(release);
      wake?.();
    };
    const onChange = (): void => {
      hasChanged = true;
      if (wake !== undefined) after(IDLE_MS, release);
      wake?.();
      wake = undefined;
    };
    const changed = async (): Promise<void> => {
      checkOpen();
      if (hasChanged) return;
      cancelTimer?.();
      subscribed.add(release);
      subscription ??= watcher.subscribe(runtime, { key, onChange });
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    };
    return {
      async read(number) {
        for (;;) {
          checkOpen();
          hasChanged = false;
          try {
            const page = await read({ ...key, after: number });
            hasRead = true;
            return page;
          } catch (error) {
            checkOpen();
            if (!hasRead || !isStoreError(error) || !OUTAGES.includes(error.code)) throw error;
            // The watcher reports the outage, and tells the reader when it is over.
            const isOver = changed();
            if (wake !== undefined) after(POLL_MS.last, () => subscription?.recheck());
            await isOver;
          }
        }
      },
      changed,
      release,
    };
  };
  return {
    watch(id: string, options?: WatchOptions) {
      const { signal } = closing;
      return streamReader(id, options, async (key, checkReading) => {
        const checkOpen = (): void => {
          checkReading();
          if (signal.aborted) throw stoppedDuring("watch", id);
        };
        checkOpen();
        const runtime = await ready();
        return { runtime, feed: feedOf(runtime, key, checkOpen) };
      });
    },
    close() {
      closing.abort();
      closing = new AbortController();
      for (const release of subscribed) release();
    },
  };
}

type ReadPage = (position: StreamPosition) => Promise<StreamPage | undefined>;

/** Lets concurrent reads share a statement, and those at the same position a page. */
function sharedPages(streams: StreamStore): ReadPage {
  const textOf = (position: StreamPosition): string => `${position.after} ${keyText(position)}`;
  return batched(async (positions: readonly StreamPosition[]) => {
    const distinct = [...new Map(positions.map((one) => [textOf(one), one])).values()];
    const parts = Map.groupBy(distinct, (_, index) => Math.floor(index / MAX_PAGES)).values();
    const pages = (await Promise.all(parts.map((part) => streams.pages(part)))).flat();
    const byText = new Map(distinct.map((one, index) => [textOf(one), pages[index]]));
    return positions.map((one) => byText.get(textOf(one)));
  });
}
