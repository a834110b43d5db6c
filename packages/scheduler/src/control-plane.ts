// The scheduler for the fleet's server, which assigns Jobs to remote workers.
// Not an entry of the published package: the server bundles it.

export type { DueJob } from "./control-plane/assignments.ts";
export type { Connection, Migration, MigrationContext } from "./control-plane/connection.ts";
export type { Controller, ControlPlane } from "./control-plane/create.ts";
export { createControlPlane } from "./control-plane/create.ts";
export type {
  DashboardOptions,
  DashboardRoute,
} from "./control-plane/dashboard.ts";
export type { ImportedEvidence, ImportedJob, ImportOperations } from "./control-plane/import.ts";
export type {
  JobTransition,
  NameSearch,
  TransitionResult,
} from "./control-plane/jobs.ts";
export { isActive, isDue, newStoredJob, type StoredJob } from "./control-plane/jobs.ts";
export type {
  BlockedSchedule,
  StoredRun,
} from "./control-plane/schedules.ts";
export type { Naming } from "./inspect/job-page.ts";
export type { JobFacts, WorkState } from "./model/job-state.ts";
export { factsOf, readJob } from "./model/job-state.ts";
export type { JobKey, LedgerRecord, ScheduleRecord } from "./model/records.ts";
export { keyText } from "./model/records.ts";
export { runKeysOf } from "./model/schedule.ts";
export type { WorkSpec } from "./model/spec.ts";
export { randomId } from "./runtime/ids.ts";
export type { Edited } from "./schedules/edit.ts";
export { overrunOf } from "./schedules/overrun.ts";
export type { Columns, Exec, Row } from "./stores/database.ts";
export type { JobFilter } from "./stores/listing.ts";
export type { Topic } from "./stores/notifications.ts";
