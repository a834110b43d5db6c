import type { Attention } from "@mesh/views";
import type { ListedSchedule } from "./containers.ts";

// A name can have a schedule for each of thousands of keys. Lists show them as one entry.

type Some<T> = readonly [T, ...T[]];

/** One problem, or the same problem of several keys of one name. */
export interface AttentionFold {
  readonly id: string;
  /** The newest first. */
  readonly members: Some<Attention>;
  /** False if the server has left out keys of this name. */
  readonly countIsExact: boolean;
}

/** One entry for each name and error, in the order of their first items. */
export function foldAttention(items: readonly Attention[]): readonly AttentionFold[] {
  const folds = groupBy(items, (item) => {
    const { kind, namespace, schedule, scheduleName, scheduleKey, work, error, message } = item;
    return JSON.stringify(
      scheduleKey === undefined
        ? [kind, item.condition, namespace, schedule, work, item.node, item.container]
        : [kind, namespace, scheduleName, error ?? message],
    );
  });
  return [...folds].flatMap(([id, members]): readonly AttentionFold[] =>
    members[0].scheduleKey === undefined
      ? members.map((one, i) => ({ id: `${id}${i}`, members: [one], countIsExact: true }))
      : [{ id, members, countIsExact: !members.some((one) => one.hasUnlistedKeys) }],
  );
}

/** The heading of the keyed schedules of one name. */
export interface ScheduleFold {
  readonly uid: string;
  readonly members: Some<ListedSchedule>;
  readonly isOpen: boolean;
}

/** The rows of the list: a name with several keys is one row, followed by them while it is open. */
export function foldSchedules(
  rows: readonly ListedSchedule[],
  isOpen: (uid: string, count: number) => boolean,
): readonly (ListedSchedule | ScheduleFold)[] {
  const folds = groupBy(rows, (row) => (row.key === undefined ? row.uid : foldUidOf(row)));
  return [...folds].flatMap(([uid, members]): readonly (ListedSchedule | ScheduleFold)[] => {
    if (members.length === 1) return members;
    const fold = { uid, members, isOpen: isOpen(uid, members.length) };
    return fold.isOpen ? [fold, ...members] : [fold];
  });
}

export const foldUidOf = (row: { readonly namespace: string; readonly name: string }): string =>
  `keys of ${row.namespace}/${row.name}`;

/** `Map.groupBy`, with a type that says that no group is empty. */
export const groupBy = <T>(items: readonly T[], keyOf: (item: T) => string) =>
  Map.groupBy(items, keyOf) as Map<string, [T, ...T[]]>;
