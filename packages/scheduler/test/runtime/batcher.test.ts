import { expect, it } from "vitest";
import { batched } from "../../src/runtime/batcher.ts";
import { sleep, systemClock } from "../../src/runtime/clock.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const MIB = 2 ** 20;

interface Item {
  readonly bytes: number;
  readonly lock?: string;
}

/** A batcher whose batches each take this long, or reject if `isRefused`. */
function open(delayMs: number, isRefused = (_: readonly Item[]): boolean => false) {
  const batches: (readonly Item[])[] = [];
  const large = { now: 0, most: 0 };
  const send = async (items: readonly Item[]): Promise<readonly Item[]> => {
    const weight = Number(items.some(({ bytes }) => bytes >= MIB));
    large.now += weight;
    large.most = Math.max(large.most, large.now);
    await sleep(systemClock, delayMs);
    large.now -= weight;
    if (isRefused(items)) throw new Error("refused");
    batches.push(items);
    return items;
  };
  const add = batched(send, {
    lockOf: ({ lock }) => lock,
    bytesOf: ({ bytes }) => bytes,
    namesOf: ({ lock }) => (lock === undefined ? [] : [lock]),
  });
  const addAll = (count: number, item: Item): Promise<unknown> =>
    Promise.all(Array.from({ length: count }, () => add(item)));
  return { add, addAll, batches, large };
}

it.each([
  [1_000, 2_000, [1_000]],
  [1_500, 100, [1_000, 500]],
  [5, MIB, [2, 2, 1]],
  [2, 8 * MIB, [1, 1]],
])("%d items of %d bytes form the batches %j", async (count, bytes, lengths) => {
  const { addAll, batches } = open(10);
  await addAll(count, { bytes });
  expect(batches.map(({ length }) => length)).toEqual(lengths);
});

it("on a slow link, full batches go one at a time, and a small item goes beside them", async () => {
  const { add, addAll, batches, large } = open(2_000);
  const all = addAll(20, { bytes: MIB });
  await sleep(systemClock, 500);
  await add({ bytes: 100 });
  expect(batches.map(({ length }) => length)).toEqual([2, 1]);
  await all;
  expect(large.most).toBe(1);
});

it("when the store does not respond, full batches do not each wait for their timeout", async () => {
  const { addAll, large } = open(15_000);
  await addAll(20, { bytes: MIB });
  expect(large.most).toBe(10);
});

it("the items of one lock keep their order when their batch is split", async () => {
  const { add, batches } = open(10, (items) => items.some(({ lock }) => lock !== items[0]?.lock));
  const items = Array.from({ length: 24 }, (_, n) => ({ n, bytes: MIB / 2, lock: `${n % 2}` }));
  const others = items.map(({ n }) => ({ bytes: MIB / 2, lock: `other ${n}` }));
  await Promise.all(items.flatMap((item, n) => [add(item), add(others[n] as Item)]));
  const isOfLock = ({ lock }: Item): boolean => lock === "0";
  expect(batches.flat().filter(isOfLock)).toEqual(items.filter(isOfLock));
});
