import type { JobStatus } from "@mesh/jobs";
import { compare } from "../../model/collections.ts";
import { isClaimed } from "../../model/phase.ts";
import type { LedgerRecord, ScheduleKey, ScheduleRecord } from "../../model/records.ts";
import { keyText } from "../../model/records.ts";
import {
  type Buckets,
  failureGroupOf,
  isInScan,
  type JobPosition,
  type ManageStore,
  type RunCount,
  type RunFilter,
  type StatusCount,
  type Trouble,
} from "../listing.ts";
import type { InternalStore } from "../store.ts";
import { dueBy, type Tables } from "./tables.ts";

const IS: Readonly<Record<Trouble, (row: LedgerRecord) => boolean>> = {
  failed: ({ finalStatus }) => finalStatus === "failed",
  missed: ({ outcome, reason }) => outcome !== "create" && /^(missed|deadline)$/.test(reason),
};

/** The memory store's lists of Jobs, schedules and runs. */
export function listMethods(tables: Tables) {
  const { schedules, ledger, jobs, evidence } = tables;
  const key = ({ namespace, name }: ScheduleKey) => `${namespace} ${name}`;
  const listJobs: InternalStore["listJobs"] = async ({
    namespace,
    only,
    since = 0,
    after,
    except,
    limit,
  }) => {
    const omitted = new Set(except);
    const own = [...jobs.values()].filter(
      (job) =>
        (namespace ?? job.namespace) === job.namespace &&
        job.createdAt >= since &&
        !omitted.has(failureGroupOf(job)) &&
        (after === undefined || byCreation(job, after) < 0) &&
        (only !== "failed" || job.status === "failed") &&
        (only !== "active" || isClaimed(job)),
    );
    return own.sort((a, b) => byCreation(b, a)).slice(0, limit);
  };
  return {
    listJobs,
    async failureGroups(since, limit) {
      const failed = await listJobs({ only: "failed", since, limit: Infinity });
      const keys = [...new Set(failed.map(failureGroupOf))].slice(0, limit);
      return keys.map((storeKey) => ({ storeKey, indexKey: storeKey }));
    },
    async failuresOfGroups(cursors, since, limit) {
      const failed = await listJobs({ only: "failed", since, limit: Infinity });
      const byGroup = Map.groupBy(failed, failureGroupOf);
      return cursors.flatMap((cursor) =>
        (byGroup.get(cursor.storeKey) ?? [])
          .filter((job) => byCreation(job, cursor) < 0)
          .slice(0, limit),
      );
    },
    dueSchedules: async (until, limit) =>
      dueBy(schedules.values(), until, limit, ({ wakeAt, deletedAt }) =>
        deletedAt === undefined ? wakeAt : undefined,
      ),
    async listSchedules(filter) {
      const { uid, namespace, name, declaredName, after, isRemoved = false, limit } = filter;
      const listed = [...schedules.values()].filter(
        (one) =>
          (one.deletedAt !== undefined) === isRemoved &&
          (!filter.hasProblem || one.problem !== undefined) &&
          (filter.waitingUntil === undefined || one.waitsForRun) &&
          (uid ?? one.uid) === one.uid &&
          (namespace ?? one.namespace) === one.namespace &&
          (name ?? one.name) === one.name &&
          (declaredName === undefined || declaredName === (one.declaredName ?? one.name)) &&
          (after === undefined || key(one) > key(after)),
      );
      return listed.sort((a, b) => (key(a) < key(b) ? -1 : 1)).slice(0, limit);
    },
    loadSchedules: async (uids) =>
      uids.flatMap((uid) => schedules.get(uid) ?? []).filter((one) => one.deletedAt === undefined),
    listOldRuns: async (filters, limit) => filters.flatMap((one) => jobs.oldRuns(one, limit)),
    async listSuccesses(occurrences) {
      const namespaces = new Map(occurrences.map((one) => [one.scheduleUid, one.namespace]));
      return [...ledger.values()].filter(({ scheduleUid, jobId: id = "", finalStatus }) => {
        const namespace = namespaces.get(scheduleUid);
        if (namespace === undefined) return false;
        return (jobs.get(keyText({ namespace, id }))?.status ?? finalStatus) === "succeeded";
      });
    },
    async listRuns(filter) {
      const { scheduleUid, origin, namespace, outcome, only, since, until, after, limit } = filter;
      const rows = [...ledger.values()].flatMap((row) => {
        const schedule = schedules.get(row.scheduleUid) as ScheduleRecord;
        const isWanted =
          (scheduleUid ?? row.scheduleUid) === row.scheduleUid &&
          (namespace ?? schedule.namespace) === schedule.namespace &&
          (filter.schedule ?? schedule.name) === schedule.name &&
          (origin ?? row.origin) === row.origin &&
          (outcome ?? row.outcome) === row.outcome &&
          (only === undefined || only.some((trouble) => IS[trouble](row))) &&
          row.lastAt >= (since ?? -Infinity) &&
          row.firstAt <= (until ?? Infinity);
        if (!isWanted) return [];
        const { namespace: of, name, declaredName, key } = schedule;
        const declared = { ...(declaredName && { declaredName }), ...(key && { key }) };
        const job = jobs.get(keyText({ namespace: of, id: row.jobId ?? "" }));
        return [
          {
            row,
            namespace: of,
            schedule: name,
            ...declared,
            ...(job === undefined ? {} : { job }),
          },
        ];
      });
      if (after !== undefined) {
        const rest = rows.filter(({ row }) => newestFirst(after, row) < 0);
        return rest.sort((a, b) => newestFirst(a.row, b.row)).slice(0, limit);
      }
      return rows.sort((a, b) => b.row.lastAt - a.row.lastAt).slice(0, limit);
    },
    countRuns: async (uids, buckets) => countRuns(tables, uids, buckets),
    async listEvidence(uid, { from, through, newest = 1000 }) {
      const all = (evidence.get(uid) ?? []).filter(({ at }) => at >= from && at <= through);
      return all.slice(-newest).map(({ text }) => text);
    },
  } satisfies Partial<InternalStore>;
}

type RunKey = NonNullable<RunFilter["after"]>;

export function memoryManage({ jobs }: Tables): ManageStore {
  return {
    async count(namespace) {
      const counts = new Map<string, StatusCount>();
      for (const job of jobs.values()) {
        if (namespace !== undefined && job.namespace !== namespace) continue;
        const key = `${job.status} ${job.work}`;
        const count = (counts.get(key)?.count ?? 0) + 1;
        counts.set(key, { work: job.work, status: job.status as JobStatus, count });
      }
      return [...counts.values()];
    },
    async tally(query) {
      const { records } = await this.scan({ ...query, limit: Infinity });
      const byStatus = [...Map.groupBy(records, ({ status }) => status)];
      return { counts: Object.fromEntries(byStatus.map(([status, own]) => [status, own.length])) };
    },
    async scan(query) {
      const { after, limit } = query;
      const sign = query.order === "asc" ? 1 : -1;
      const records = [...jobs.values()]
        .filter((job) => isInScan(job, query) && (!after || sign * byPosition(job, after) > 0))
        .sort((a, b) => sign * byPosition(a, b))
        .slice(0, limit);
      return { records, next: records[limit - 1] };
    },
  };
}

function newestFirst(a: RunKey, b: RunKey): number {
  for (const field of ["lastAt", "scheduleUid", "origin"] as const) {
    if (a[field] !== b[field]) return a[field] > b[field] ? -1 : 1;
  }
  return 0;
}

function countRuns(
  { schedules, ledger, jobs }: Tables,
  uids: readonly string[],
  { from, to, bucketMs }: Buckets,
): readonly RunCount[] {
  const counts = new Map<string, RunCount>();
  const rows = [...ledger.values()].filter(
    ({ scheduleUid, lastAt }) => uids.includes(scheduleUid) && lastAt >= from && lastAt < to,
  );
  for (const { scheduleUid, outcome, reason, ...row } of rows) {
    const { namespace = "" } = schedules.get(scheduleUid) ?? {};
    const job = jobs.get(keyText({ namespace, id: row.jobId ?? "" }));
    const status = job?.status ?? row.finalStatus;
    const bucket = Math.floor((row.lastAt - from) / bucketMs);
    const isRepair = /^(backfill|rerun):/.test(row.origin);
    const group = JSON.stringify([scheduleUid, outcome, reason, status, bucket, isRepair]);
    const { count = 0, firstAt = row.firstAt, lastAt = 0 } = counts.get(group) ?? {};
    counts.set(group, {
      scheduleUid,
      namespace,
      outcome,
      reason,
      isRepair,
      count: count + row.count,
      firstAt: Math.min(firstAt, row.firstAt),
      lastAt: Math.max(lastAt, row.lastAt),
      ...(status === undefined ? {} : { status }),
      ...(row.jobId === undefined ? {} : { jobId: row.jobId }),
      startedAt: job?.claimedAt,
      endedAt: job?.endedAt,
    });
  }
  return [...counts.values()].sort((a, b) => a.lastAt - b.lastAt);
}

type Creation = Pick<JobPosition, "createdAt" | "id">;

const byCreation = (a: Creation, b: Creation): number =>
  a.createdAt - b.createdAt || compare(a.id, b.id);

const byPosition = (a: JobPosition, b: JobPosition): number =>
  byCreation(a, b) || compare(a.namespace, b.namespace);
