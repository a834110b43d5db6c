import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { groupKeyOf } from "../../flow/keys.ts";
import type { JobPosition, JobScan, ManageStore, StatusCount } from "../manage.ts";
import type { JobRecord } from "../records.ts";
import type { Tables } from "./tables.ts";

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
    async scan(query) {
      const { after, limit } = query;
      const sign = query.order === "asc" ? 1 : -1;
      const records = [...jobs.values()]
        .filter((job) => matches(job, query) && (!after || sign * byPosition(job, after) > 0))
        .sort((a, b) => sign * byPosition(a, b))
        .slice(0, limit);
      return { records, next: records[limit - 1] };
    },
  };
}

/** Whether an unfinished Job holds this one's key, which a database's unique index would find. */
export function isKeyTaken(jobs: Tables["jobs"], { work, flow }: JobRecord): boolean {
  if (flow?.uniqueKey === undefined) return false;
  return [...jobs.values()].some(
    (job) =>
      job.work === work &&
      job.flow?.uniqueKey === flow.uniqueKey &&
      !isTerminalJob(job.status as JobStatus),
  );
}

function matches(job: JobRecord, query: JobScan): boolean {
  const { groupKey, createdSince = -Infinity, createdUntil = Infinity } = query;
  const fields = ["namespace", "work", "status"] as const;
  return (
    fields.every((field) => query[field] === undefined || query[field] === job[field]) &&
    job.createdAt >= createdSince &&
    job.createdAt <= createdUntil &&
    (groupKey === undefined || groupKey === groupKeyOf(job.namespace, JSON.parse(job.spec).group))
  );
}

const compare = (a: string, b: string): number => (a === b ? 0 : a < b ? -1 : 1);
const byPosition = (a: JobPosition, b: JobPosition): number =>
  a.createdAt - b.createdAt || compare(a.id, b.id) || compare(a.namespace, b.namespace);
