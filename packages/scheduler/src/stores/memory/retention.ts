import type { Instant } from "@mesh/input";
import { earliest } from "../../model/collections.ts";
import type { KeptRecords, ScheduleRecord } from "../../model/records.ts";
import type { InternalStore } from "../store.ts";
import type { SweepPosition, SweepStore } from "../sweeps.ts";
import { countLeading, deleteRange } from "./sorted.ts";
import type { Tables } from "./tables.ts";

/** The memory store's deadlines and retention. It leaves every expired Job to its caller. */
export function retentionMethods(tables: Tables, now: () => Instant) {
  const { jobs } = tables;
  return {
    overdueJobs: async (limit) => jobs.dueBy("deadlineAt", now(), limit),
    nextWakeAt: async (only) =>
      earliest([jobs.firstAt("deadlineAt"), only ? undefined : jobs.firstAt("deleteAt")]),
    async deleteExpired({ limit, lagMs = 0 }) {
      const undecided = jobs.dueBy("deleteAt", now() - lagMs, limit);
      return { isBusy: false, hasMore: undecided.length === limit, undecided };
    },
    // Only a control plane keeps latest runs, and it needs a SQL store.
    latestRuns: async () => [],
    sweeps: memorySweeps(tables, now),
    async pruneHistory(keep) {
      for (const record of tables.schedules.values()) {
        forget(tables, record, now(), keep);
        if (record.deletedAt === undefined || record.waitsForRun) continue;
        const wakeAt = Math.min(record.wakeAt ?? Infinity, record.deletedAt + keep.ledgerMs);
        tables.schedules.set(record.uid, { ...record, wakeAt });
      }
      return false;
    },
  } satisfies Partial<InternalStore>;
}

/** The retention sweep, whose one page has all Jobs. */
function memorySweeps({ jobs }: Tables, now: () => Instant): SweepStore {
  const positions = new Map<string, Map<string, SweepPosition>>();
  return {
    async examine({ status, keepMs, after }) {
      const found = jobs.finishedIn(status, { after, through: now() - keepMs });
      const last = found.at(-1);
      return last && { jobs: found, throughAt: last.createdAt, hasMore: false };
    },
    positions: async (settings) => [...(positions.get(settings)?.values() ?? [])],
    async save(settings, position) {
      const own = positions.get(settings) ?? new Map<string, SweepPosition>();
      positions.set(settings, own.set(position.subject, position));
    },
  };
}

/** Deletes a schedule's ledger rows and evidence that have expired. */
export function forget(
  { ledger, evidence }: Tables,
  { uid }: ScheduleRecord,
  now: Instant,
  { ledgerMs, evidenceMs }: KeptRecords,
): void {
  ledger.deleteBefore(uid, now - ledgerMs);
  const entries = evidence.get(uid) ?? [];
  deleteRange(
    entries,
    0,
    countLeading(entries, ({ at }) => at < now - evidenceMs),
  );
}
