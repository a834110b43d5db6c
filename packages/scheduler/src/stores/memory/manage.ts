import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { groupBy } from "../../model/collections.ts";
import type { JobRecord } from "../../model/records.ts";
import { isInScan, type JobPosition, type ManageStore, type StatusCount } from "../manage.ts";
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
    async tally(query) {
      const { records } = await this.scan({ ...query, limit: Infinity });
      const byStatus = [...groupBy(records, ({ status }) => status)];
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

const compare = (a: string, b: string): number => (a === b ? 0 : a < b ? -1 : 1);
const byPosition = (a: JobPosition, b: JobPosition): number =>
  a.createdAt - b.createdAt || compare(a.id, b.id) || compare(a.namespace, b.namespace);
