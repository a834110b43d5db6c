// The stores of the testing entry, on SQLite in memory.

import type { Instant } from "@mesh/input";
import { isLeased } from "../../model/phase.ts";
import { type JobKey, type JobWrite, keyText } from "../../model/records.ts";
import type { ChildSummaries } from "../child-summaries.ts";
import { parentKeyOf } from "../needed-outcomes.ts";
import { queueDirectory, queueLimitsOf } from "../queue-directory.ts";
import type { SqlStore } from "../sql/store.ts";
import { sqliteDatabase } from "./database.ts";
import { IN_MEMORY } from "./lock.ts";
import { storeOn } from "./store.ts";

/** A Job with a debounce key keeps its rowid, by which the next Job with that key waits for it. */
const MOVE_TO_BACK = `update mesh_jobs set rowid = (select max(rowid) + 1 from mesh_jobs)
  where namespace = $1 and id = $2 and debounce_key is null`;

/**
 * A store that ignores a caller's transaction and is never closed. So its Jobs outlive a
 * scheduler's `stop`, and its memory is freed by the garbage collector.
 */
export function storeInMemory(now: () => Instant): SqlStore {
  // Without a disk, there is nothing to gain from waiting for more writes to commit together.
  const mode = { lock: "shared", mayMigrate: true, pause: async () => {} } as const;
  const store = storeOn(sqliteDatabase(IN_MEMORY, now, undefined, mode));
  let opened: Promise<void> | undefined;
  const open = (): Promise<void> => (opened ??= store.open());
  return {
    ...store,
    open,
    openWithin: open,
    close: async () => {},
    transactions: {
      mode: "ignored",
      bind: (_, call) => call(undefined),
      track: () => undefined,
      statuses: async (handles) => handles.map(() => "committed"),
    },
    jobData: {
      ...store.jobData,
      saveWithin: async (_, write) => (await store.saveJobs([write])).length > 0,
    },
  };
}

/**
 * The store for a clock that stands still while handlers run. Such a clock cannot show that a retry
 * became due after the other Jobs, or which child ended first, so this keeps both orders.
 */
export function withStoppedClock(store: SqlStore): SqlStore {
  /** For each parent, the ids of its children in the order of their ends. */
  const ends = new Map<string, Set<string>>();
  const isDueAgain = ({ before, next, keepsPlace }: JobWrite): boolean =>
    !keepsPlace && isLeased(before) && next?.dueAt === store.now();
  const keepOrders = async (writes: readonly JobWrite[]): Promise<void> => {
    for (const write of writes) {
      const { before, next } = write;
      if (next === undefined) ends.delete(keyText(before));
      const parent = write.endsRun ? parentKeyOf(before) : undefined;
      if (parent !== undefined) {
        const ended = ends.getOrInsert(keyText(parent), new Set());
        ended.delete(before.id);
        ended.add(before.id);
      }
      if (!isDueAgain(write)) continue;
      const handlers = await store.flow.handlers();
      const { ordered } = queueLimitsOf(handlers, queueDirectory(handlers).find(before.work).name);
      if (!ordered) await store.database.exec(MOVE_TO_BACK, [before.namespace, before.id]);
    }
  };
  /** Adds a fraction of a millisecond to the end of each child. */
  const inEndOrder = (parent: JobKey, { rows, bytes }: ChildSummaries): ChildSummaries => {
    const ended = [...(ends.get(keyText(parent)) ?? [])];
    const fractions = new Map(ended.map((id, i) => [id, i / ended.length / 2]));
    return {
      bytes,
      rows: rows.map((row) =>
        row.endedAt === undefined
          ? row
          : { ...row, endedAt: row.endedAt + (fractions.get(row.id) ?? 0) },
      ),
    };
  };
  return {
    ...store,
    exchange: (request) => keepOrders(request.writes).then(() => store.exchange(request)),
    saveJobs: (writes) => keepOrders(writes).then(() => store.saveJobs(writes)),
    waits: {
      ...store.waits,
      children: async (parent, ...rest) =>
        inEndOrder(parent, await store.waits.children(parent, ...rest)),
      // Without the summaries that were read ahead, a parent reads them through `children`.
      async resume(...given) {
        const { awaited, ...read } = await store.waits.resume(...given);
        return { ...read, awaited: { ...awaited, children: new Map() } };
      },
    },
  };
}
