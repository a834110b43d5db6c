import type { Instant } from "@mesh/input";

/** The first item of each list, then the second of each, and so on. */
export function interleave<T>(lists: readonly (readonly T[])[]): readonly T[] {
  if (lists.length === 1) return lists[0] as readonly T[];
  const turns: T[][] = [];
  for (const list of lists) {
    list.forEach((item, turn) => {
      if (turn === turns.length) turns.push([]);
      turns[turn]?.push(item);
    });
  }
  return ([] as T[]).concat(...turns);
}

export const sumOf = <T>(items: readonly T[], amountOf: (item: T) => number): number =>
  items.reduce((sum, item) => sum + amountOf(item), 0);

/** The least of the instants that are defined. */
export const earliest = (instants: Iterable<Instant | undefined>): Instant | undefined => {
  let least: Instant | undefined;
  for (const at of instants) if (at !== undefined && !(at >= (least ?? Infinity))) least = at;
  return least;
};

/** Orders strings by their code units. */
export const compare = (a: string, b: string): number => (a === b ? 0 : a < b ? -1 : 1);
