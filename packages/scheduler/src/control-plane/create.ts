import type { ZoneSource } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import type { SchedulerEvent } from "../model/events.ts";
import type { Runtime } from "../runtime/context.ts";
import { startLoop } from "../runtime/loop.ts";
import type { SchedulerOptions } from "../service/options.ts";
import { runtimeOf } from "../service/runtime.ts";
import type { Topic } from "../stores/notifications.ts";
import type { SqlStore } from "../stores/sql/store.ts";
import { internalOf } from "../stores/store.ts";
import { type AssignmentOperations, assignmentOperations } from "./assignments.ts";
import { type Connection, connectionOf } from "./connection.ts";
import { type DashboardOperations, dashboardOperations } from "./dashboard.ts";
import { type ImportOperations, importOperations } from "./import.ts";
import { batchedInsert, type JobOperations, jobOperations } from "./jobs.ts";
import { remoteJobs } from "./remote-jobs.ts";
import type { MonitoringOperations, ScheduleOperations } from "./schedules.ts";
import { monitoringOperations, scheduleOperations } from "./schedules.ts";
import { controlPlaneSql } from "./statements.ts";

/**
 * These options mean the same as in `createScheduler`, except that a schedule's latest run outlasts
 * `keepDays`. The store is PostgreSQL or SQLite.
 */
export type ControlPlaneOptions = Pick<
  SchedulerOptions,
  "store" | "zones" | "keepDays" | "onEvent"
>;

/** A scheduler without workers or timers. `Table` names the server's own tables. */
export interface ControlPlane<Table extends string = string> {
  readonly jobs: JobOperations;
  readonly assignments: AssignmentOperations;
  readonly schedules: ScheduleOperations;
  readonly monitoring: MonitoringOperations;
  readonly dashboard: DashboardOperations;
  readonly import: ImportOperations;
  readonly connection: Connection<Table>;
  readonly zones: ZoneSource | undefined;
  readonly ledgerRetentionMs: number;
  /** The useful number of concurrent write transactions. */
  readonly writers: number;
  /** Opens the store and migrates the scheduler's tables. */
  open(): Promise<void>;
  /** Closes the store. Stop the controllers first. */
  close(): Promise<void>;
  /** Returns the store's time. */
  now(): Instant;
  /** Subscribes to notifications from all processes. Returns a function that unsubscribes. */
  subscribe(listener: (topic: Topic) => void): () => void;
  /** Calls `pass` repeatedly: by the instant that it returns, and again after an error. */
  startController(pass: () => Promise<Instant | undefined>): Controller;
  /** Returns a view whose operations pass their events through `map`, such as to name a user. */
  mapEvents(map: (event: SchedulerEvent) => SchedulerEvent): ControlPlane<Table>;
}

/** A running background loop. */
export interface Controller {
  /** Runs a pass soon. */
  wake(): void;
  /** Resolves when the last pass has finished. */
  stop(): Promise<void>;
}

/** Returns a control plane over a store. Call `open` before any operation. */
export function createControlPlane<Table extends string = string>(
  options: ControlPlaneOptions,
): ControlPlane<Table> {
  const store = internalOf(options.store) as SqlStore;
  const sql = controlPlaneSql(store.database);
  const connection = connectionOf(store.database);
  const remote = remoteJobs(store.database);
  const insert = batchedInsert(store);
  const viewOf = (runtime: Runtime): ControlPlane<Table> => ({
    jobs: jobOperations(runtime, sql, { insert, replace: remote.replace }),
    assignments: assignmentOperations(runtime, sql, remote),
    schedules: scheduleOperations(runtime, sql),
    monitoring: monitoringOperations(runtime, sql),
    dashboard: dashboardOperations(runtime),
    import: importOperations(store, sql),
    connection,
    zones: runtime.zones,
    ledgerRetentionMs: runtime.keep.ledgerMs,
    writers: store.writers,
    open: () => store.open(),
    close: () => store.close(),
    now: () => store.now(),
    subscribe: (listener) => store.onNews(listener),
    startController(pass) {
      const loop = startLoop(runtime, pass);
      return { wake: () => loop.wake(), stop: () => loop.stop() };
    },
    mapEvents: (map) => viewOf({ ...runtime, emit: (event) => runtime.emit(map(event)) }),
  });
  const runtime = runtimeOf(options);
  // Without `keepsLatestRuns`, a failed monthly run would vanish weeks before the next one.
  // `createScheduler` makes no such exception, so that a service can rely on `keepDays` to delete
  // data.
  return viewOf({ ...runtime, keep: { ...runtime.keep, keepsLatestRuns: true } });
}
