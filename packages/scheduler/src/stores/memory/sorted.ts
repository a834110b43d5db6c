// Sorted arrays, which are the memory store's indexes.

export type Order<T> = (a: T, b: T) => number;

/** Adds an item at its position, or deletes it there. No two items may be equal in `order`. */
export function updateSorted<T>(
  items: T[],
  order: Order<T>,
  item: T,
  action: "add" | "delete",
): void {
  const position = countLeading(items, (other) => order(other, item) < 0);
  if (action === "add") items.splice(position, 0, item);
  else deleteRange(items, position, position + 1);
}

/** Deletes the items from `start` until before `end`. */
export function deleteRange(items: unknown[], start: number, end: number): void {
  // Most deletions take the first item, and unlike `splice`, `shift` does not move the others.
  if (start === 0 && end === 1) items.shift();
  else if (end > start) items.splice(start, end - start);
}

/**
 * Counts by binary search the leading items that satisfy `isLeading`. No later item may satisfy it.
 * The items before `start` count without being tested.
 */
export function countLeading<T>(
  items: readonly T[],
  isLeading: (item: T) => boolean,
  start = 0,
): number {
  let [low, high] = [start, items.length];
  // Most searches by time end at the oldest or the newest item.
  if (low === high || !isLeading(items[low] as T)) return low;
  if (isLeading(items[high - 1] as T)) return high;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isLeading(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}
