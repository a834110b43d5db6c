// The stored operations outside any step that the handler has not issued yet. A replay asks about
// them at each call, so every frequent question is answered without a pass over all of them.

import { isPatch, type StoredOperation } from "../../model/journal-entries.ts";

export interface Unissued {
  readonly byCall: Map<string, readonly StoredOperation[]>;
  /** The sequence numbers of their outcomes. */
  readonly orders: Set<number>;
  /** Those that have overtaken another operation. */
  readonly overtakers: Set<StoredOperation>;
  /** The calls of `patched`, by their `after`. Some may have been issued since. */
  readonly patches: Map<number, StoredOperation>;
}

export const newUnissued = (): Unissued => ({
  byCall: new Map(),
  orders: new Set(),
  overtakers: new Set(),
  patches: new Map(),
});

export function addUnissued(unissued: Unissued, operations: Iterable<StoredOperation>): void {
  const { byCall, orders, overtakers, patches } = unissued;
  for (const one of operations) {
    if (one.isNested) continue;
    byCall.set(one.call, [...(byCall.get(one.call) ?? []), one]);
    orders.add(one.order);
    if (one.overtook) overtakers.add(one);
    if (isPatch(one.call)) patches.set(one.after, one);
  }
}

/** Removes those of the operations with this stored name that `matches` accepts. */
export function removeUnissued(
  { byCall, orders, overtakers }: Unissued,
  call: string,
  matches: (one: StoredOperation) => boolean,
): void {
  const rest: StoredOperation[] = [];
  for (const one of byCall.get(call) ?? []) {
    if (matches(one)) {
      orders.delete(one.order);
      overtakers.delete(one);
    } else rest.push(one);
  }
  if (rest.length > 0) byCall.set(call, rest);
  else byCall.delete(call);
}

/** Whether one of them has an outcome strictly between these sequence numbers. */
export function hasOrderBetween({ orders }: Unissued, low: number, high: number): boolean {
  for (let order = low + 1; order < high; order += 1) if (orders.has(order)) return true;
  return false;
}

export const someUnissued = (
  { byCall }: Unissued,
  matches: (one: StoredOperation) => boolean,
): boolean => byCall.values().some((operations) => operations.some(matches));
