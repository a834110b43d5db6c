/**
 * The scheduler's internals, kept for compatibility. This entry gains no exports.
 *
 * @deprecated Use `createControlPlane` from `@mesh/scheduler/control-plane`.
 * @packageDocumentation
 */

export type { SchedulerEvent } from "./events.ts";
export { liveStreams, pageFile } from "./http/handler.ts";
export {
  type ApiParts,
  answerApi,
  ROUTES as pageRoutes,
  type Route as PageRoute,
} from "./http/routes.ts";
export { type EnqueuedJob, recordOfJob } from "./jobs/enqueue.ts";
export { passTime, readJobs } from "./jobs/maintenance.ts";
export {
  factsOf,
  newRecord,
  type RunFacts,
  readJob,
  type WorkSpec,
  type WorkState,
} from "./jobs/record.ts";
export { type Sending, type Sent, sendEvents } from "./jobs/transitions.ts";
export { runtimeOf } from "./open-runtime.ts";
export type { Naming } from "./queries/jobs.ts";
export { gather } from "./runtime/batcher.ts";
export type { Runtime } from "./runtime/context.ts";
export { type Loop, startLoop } from "./runtime/engine-loop.ts";
export { randomId } from "./runtime/ids.ts";
export { scheduleCalls } from "./schedules/client.ts";
export { type JobTemplate, stateOf } from "./schedules/decide.ts";
export {
  type Applied,
  applySchedule,
  type CronJob,
  type Edited,
  removeSchedule,
  restoreSchedules,
  resume,
  resumeAll,
  suspend,
  suspendAll,
} from "./schedules/manage.ts";
export { trigger } from "./schedules/manual-runs.ts";
export { scheduleDecider } from "./schedules/tick.ts";
export type { JobFilter, ListedRun, Trouble } from "./stores/filters.ts";
export type { News } from "./stores/notifications.ts";
export type { JobKey, JobRecord, ScheduleRecord } from "./stores/records.ts";
export { keyText } from "./stores/records.ts";
export {
  type Columns,
  changes,
  insert,
  members,
  nameWithin,
  type Row,
  recordOf,
} from "./stores/sql/builder.ts";
export type { Database, Run } from "./stores/sql/database.ts";
export { where } from "./stores/sql/lists.ts";
export type { Store } from "./stores/store.ts";
export { checkSize } from "./validation/input.ts";
export { givenBack } from "./worker/report.ts";
