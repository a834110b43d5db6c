import { isStoreError } from "../errors/errors.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { MAX_WRITE_BYTES } from "../model/sizes.ts";
import { waitAtMost } from "./clock.ts";

const MAX_BATCH = 1000;
/** A batch that takes longer, for example on a lock, no longer delays the next. */
const SLOW_MS = 100;
/**
 * The same for a batch that is full by its bytes. Otherwise a burst on a slow link would pile up
 * in front of the pool, where calls time out.
 */
const SLOW_FULL_MS = 5_000;
/** An item overtakes a backlog whose items are at least this many times as large. */
const OVERTAKING_RATIO = 8;

interface BatchOptions<Item> {
  /**
   * The lock that an item can wait for. Such an item delays no other: a batch with different locks
   * `isMixed`, must give up on a lock early, and is then split. An item whose lock is in a batch
   * under way joins a later one.
   */
  readonly lockOf?: (item: Item) => string | undefined;
  /** A batch has at most `MAX_WRITE_BYTES`, or one item. */
  readonly bytesOf?: (item: Item) => number;
  /** An item overtakes no other with which it shares one of these. */
  readonly namesOf?: (item: Item) => readonly string[];
}

export interface Batcher<Item, Result> {
  (item: Item): Promise<Result>;
  /** Resolves when the items that now wait for a batch have been sent. */
  flush(): Promise<void>;
}

/** Lets concurrent calls share a statement. `send` returns one result per item, in order. */
export function batched<Item, Result>(
  send: (items: readonly Item[], isMixed: boolean) => Promise<readonly Result[]>,
  { lockOf, bytesOf, namesOf }: BatchOptions<Item> = {},
): Batcher<Item, Result> {
  interface Call extends Sized {
    readonly item: Item;
    readonly lock: string | undefined;
    readonly resolve: (result: Result) => void;
    readonly reject: (error: unknown) => void;
  }
  /** The locks of the batches under way, each with the calls that wait for its end. */
  const busy = new Map<string | undefined, Call[]>();

  const sendOrSplit = async (calls: readonly Call[], onEnd = release): Promise<void> => {
    const isMixed = calls.some(({ lock }) => lock !== calls[0]?.lock);
    try {
      const items = calls.map(({ item }) => item);
      const results = await send(items, isMixed);
      for (const [i, { resolve }] of calls.entries()) resolve(results[i] as Result);
    } catch (error) {
      // One item that the database refuses must not fail the others.
      if (calls.length === 1 || isStoreError(error)) for (const call of calls) call.reject(error);
      else if (isMixed) return void halves(calls).map((half) => sendOrSplit(half));
      else await Promise.all(calls.map((call) => sendOrSplit([call], () => undefined)));
    }
    onEnd(calls);
  };
  const release = (calls: readonly Call[]): void => {
    const released: Call[] = [];
    for (const { lock } of calls) {
      for (const call of busy.get(lock) ?? []) released.push(call);
      busy.delete(lock);
    }
    if (released.length > 0) queue.addFirst(released);
  };
  const sendFree = async (calls: readonly Call[]): Promise<void> => {
    const free = calls.filter((call) => busy.get(call.lock)?.push(call) === undefined);
    for (const { lock } of free) if (lock !== undefined) busy.set(lock, []);
    if (free.length > 0) await sendOrSplit(free);
  };
  const queue = batchQueue(sendFree, ({ item }) => namesOf?.(item) ?? []);
  const add = (item: Item): Promise<Result> =>
    new Promise((resolve, reject) =>
      queue.add({ item, lock: lockOf?.(item), bytes: bytesOf?.(item) ?? 0, resolve, reject }),
    );
  return Object.assign(add, { flush: queue.flush });
}

/** The calls of one lock stay together. */
function halves<Call extends { readonly lock: string | undefined }>(
  calls: readonly Call[],
): readonly (readonly Call[])[] {
  const groups = [...Map.groupBy(calls, ({ lock }) => lock ?? "").values()];
  const middle = groups.length >> 1;
  return [groups.slice(0, middle).flat(), groups.slice(middle).flat()];
}

interface Sized {
  readonly bytes: number;
}

interface BatchQueue<Call> {
  add(call: Call): void;
  /** Puts back calls that have had their turn, so that later ones do not overtake them. */
  addFirst(calls: readonly Call[]): void;
  flush(): Promise<void>;
}

/**
 * A lone call is sent at once, and those that arrive meanwhile form the next batch. `send` must
 * not reject.
 */
function batchQueue<Call extends Sized>(
  send: (calls: readonly Call[]) => Promise<void>,
  namesOf: (call: Call) => readonly string[],
): BatchQueue<Call> {
  let waiting: Call[] = [];
  let isSending = false;
  let isResponding = true;
  /** The wait for the latest batch. */
  let turn: Promise<void> | undefined;
  /** Sends a full batch, and much smaller calls beside it. */
  const sendFull = async (batch: readonly Call[]): Promise<void> => {
    // In an outage, the last call must not wait for the timeouts of all batches before it.
    const timeoutMs = isResponding ? SLOW_FULL_MS : SLOW_MS;
    const largest = Math.max(waiting[0]?.bytes ?? 0, ...batch.map(({ bytes }) => bytes));
    let hasEnded = false;
    const sent = send(batch).then(() => {
      hasEnded = true;
    });
    for (let waitedMs = 0; !hasEnded && waitedMs < timeoutMs; waitedMs += SLOW_MS) {
      await waitAtMost(sent, SLOW_MS);
      const ahead = hasEnded ? [] : batch;
      const small = new Set(overtakers(waiting, ahead, largest / OVERTAKING_RATIO, namesOf));
      if (small.size === 0) continue;
      waiting = waiting.filter((call) => !small.has(call));
      await waitAtMost(send([...small]), SLOW_MS);
    }
    isResponding = hasEnded;
  };
  const sendWaiting = async (): Promise<void> => {
    while (waiting.length > 0) {
      const batch = waiting.splice(0, batchLength(waiting));
      const isFull = waiting.length > 0 && batch.length < MAX_BATCH;
      turn = isFull ? sendFull(batch) : waitAtMost(send(batch), SLOW_MS);
      await turn;
    }
    isResponding = true;
    isSending = false;
  };
  const start = (): void => {
    if (isSending) return;
    isSending = true;
    // A batch runs in no caller's context. Fake timers replace queueMicrotask, but not promises.
    void inNeutralContext(() => Promise.resolve().then(sendWaiting));
  };
  return {
    add(call) {
      waiting.push(call);
      start();
    },
    addFirst(calls) {
      waiting = calls.concat(waiting);
      start();
    },
    async flush() {
      const earlier = new Set<Call | undefined>(waiting);
      while (earlier.has(waiting[0])) await turn;
      if (earlier.size > 0) await turn;
    },
  };
}

/** How many of the first calls fit in a batch. */
function batchLength(calls: readonly Sized[]): number {
  let bytes = 0;
  const end = calls.findIndex((call, index) => {
    bytes += call.bytes;
    return index === MAX_BATCH || (index > 0 && bytes > MAX_WRITE_BYTES);
  });
  return end < 0 ? calls.length : end;
}

/** A batch of the calls of up to `maxBytes` that share no name with a call that they would pass. */
function overtakers<Call extends Sized>(
  waiting: readonly Call[],
  underWay: readonly Call[],
  maxBytes: number,
  namesOf: (call: Call) => readonly string[],
): readonly Call[] {
  const last = waiting.findLastIndex(({ bytes }) => bytes <= maxBytes);
  if (last < 0) return [];
  const passed = new Set(underWay.flatMap(namesOf));
  const found: Call[] = [];
  for (const call of waiting.slice(0, last + 1)) {
    const names = namesOf(call);
    if (call.bytes <= maxBytes && !names.some((name) => passed.has(name))) found.push(call);
    else for (const name of names) passed.add(name);
    if (found.length === MAX_BATCH) break;
  }
  return found.slice(0, batchLength(found));
}
