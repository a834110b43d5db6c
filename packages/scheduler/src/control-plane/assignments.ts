import type { Instant } from "@mesh/input";
import { readJobs, wakeJobs } from "../jobs/maintenance.ts";
import type { JobKey, JobRecord, QueuedWork } from "../model/records.ts";
import { withoutClaim } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import type { Exec } from "../stores/database.ts";
import type { JobTransition, StoredJob } from "./jobs.ts";
import type { PlacedWork, RemoteJobs } from "./remote-jobs.ts";
import { type ControlPlaneSql, valueRows } from "./statements.ts";

/** Assigns Jobs to remote workers. An assignment has no lease: the server watches its workers. */
export interface AssignmentOperations {
  /** Lists each kind of work that has unassigned Jobs, with the earliest due time. */
  backlog(): Promise<readonly QueuedWork[]>;
  /** Lists the unassigned Jobs of one kind that are due by `until`, oldest first. */
  listDue(
    work: string,
    query: { readonly until: Instant; readonly limit: number },
  ): Promise<readonly DueJob[]>;
  /** Counts the unassigned Jobs that are due by `until`, up to `limit` of each kind. */
  countDue(
    works: readonly string[],
    query: { readonly until: Instant; readonly limit: number },
  ): Promise<readonly { readonly work: string; readonly count: number }[]>;
  /**
   * Locks due Jobs, and assigns and returns those that `choose` picks. A Job whose deadline has
   * passed is not offered to `choose`, and fails.
   */
  assign(
    query: { readonly works: readonly string[]; readonly limit: number },
    choose: (
      due: readonly StoredJob[],
    ) => readonly { readonly job: StoredJob; readonly worker: string }[],
  ): Promise<readonly StoredJob[]>;
  /** Undoes assignments that never reached their worker. It costs the Jobs no attempt. */
  release(jobs: readonly StoredJob[]): Promise<void>;
  /** Lists a worker's Jobs. */
  list(worker: string): Promise<readonly StoredJob[]>;
  /** Lists the Jobs that a worker must stop. */
  listStopping(worker: string): Promise<readonly StoredJob[]>;
  /** Reads the states of assigned Jobs. An unreadable one is reported, postponed and omitted. */
  readStates(jobs: readonly StoredJob[]): Promise<readonly Omit<JobTransition, "event">[]>;
  /** Counts the Jobs of these workers by kind of work. */
  count(workers: readonly string[]): Promise<readonly PlacedWork[]>;
  /**
   * Lists at least one Job for each kind of work that has Jobs which have not ended, or which a
   * worker must still stop. Pass `exec` in a transaction.
   */
  unfinished(namespace: string, exec?: Exec): Promise<readonly Pick<StoredJob, "id" | "work">[]>;
  /** Maps each of these workers that has Jobs to the id of one. Pass `exec` in a transaction. */
  busyWorkers(workers: readonly string[], exec?: Exec): Promise<ReadonlyMap<string, string>>;
}

/** An unassigned Job, since when it is due, and the name of its schedule. */
export interface DueJob extends JobKey {
  readonly since: Instant;
  readonly schedule: string | null;
}

export function assignmentOperations(
  runtime: Runtime,
  sql: ControlPlaneSql,
  remote: RemoteJobs,
): AssignmentOperations {
  const { store } = runtime;
  return {
    backlog: () => store.queuedWorks(),
    listDue: (work, { until, limit }) => sql.query(sql.dueJobs, [work, until, limit]),
    async countDue(works, { until, limit }) {
      if (works.length === 0) return [];
      return sql.query(sql.countDueJobs, [valueRows(works), until, limit]);
    },
    async assign(query, choose) {
      let overdue: readonly JobRecord[] = [];
      const assigned = await remote.place(query, (due) => {
        const now = store.now();
        const isOverdue = ({ deadlineAt = Infinity }: JobRecord): boolean => deadlineAt <= now;
        overdue = due.filter(isOverdue);
        return choose(due.filter((job) => !isOverdue(job)));
      });
      // Left waiting, they would fill the next page too. The assignments are committed and must be
      // returned, so an error is left to `maintain`, which tries the same Jobs.
      await wakeJobs(runtime, overdue).catch(() => undefined);
      return assigned;
    },
    async release(jobs) {
      const now = store.now();
      await store.saveJobs(jobs.map((before) => ({ before, next: withoutClaim(before, now) })));
    },
    list: (worker) => remote.list(worker),
    listStopping: (worker) => remote.list(worker, "stopping"),
    readStates: (jobs) => readJobs(runtime, jobs, withoutClaim),
    count: remote.count,
    unfinished: (namespace, exec) => sql.query(sql.unfinishedJobs, [namespace], exec),
    async busyWorkers(workers, exec) {
      if (workers.length === 0) return new Map();
      const rows = await sql.query<{ worker: string; id: string | null }>(
        sql.anyJobOfWorkers,
        [valueRows(workers)],
        exec,
      );
      return new Map(rows.flatMap(({ worker, id }) => (id === null ? [] : [[worker, id]])));
    },
  };
}
