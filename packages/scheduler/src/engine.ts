/**
 * The scheduler's internals, kept for compatibility. This entry gains no exports.
 *
 * @deprecated Use `createControlPlane` from `@mesh/scheduler/control-plane`.
 * @packageDocumentation
 */

export { scheduleCalls } from "./api/schedules.ts";
export { liveStreams, pageFile } from "./http/handler.ts";
export type { ApiParts, Route as PageRoute } from "./http/routes.ts";
export { handleApi as answerApi, ROUTES as pageRoutes } from "./http/routes.ts";
export type { Naming } from "./inspect/job-page.ts";
export { recordOfJob } from "./jobs/enqueue.ts";
export { passTime, readJobs } from "./jobs/maintenance.ts";
export { type PendingEvent as Sending, type Sent, sendEvents } from "./jobs/transitions.ts";
export type { EnqueuedJob } from "./model/enqueued-job.ts";
export type { SchedulerEvent } from "./model/events.ts";
export type { RunFacts, WorkSpec, WorkState } from "./model/job-state.ts";
export { factsOf, newRecord, readJob } from "./model/job-state.ts";
export type { JobKey, JobRecord, ScheduleRecord } from "./model/records.ts";
export { keyText } from "./model/records.ts";
export { type JobTemplate, stateOf } from "./model/schedule.ts";
export { withoutClaim as givenBack } from "./model/writes.ts";
export { gather } from "./runtime/batcher.ts";
export type { Runtime } from "./runtime/context.ts";
export { type Loop, startLoop } from "./runtime/engine-loop.ts";
export { randomId } from "./runtime/ids.ts";
export type { Applied, CronJob, Edited } from "./schedules/edit.ts";
export {
  applySchedule,
  removeSchedule,
  restoreSchedules,
  resume,
  resumeAll,
  suspend,
  suspendAll,
} from "./schedules/edit.ts";
export { trigger } from "./schedules/manual-runs.ts";
export { scheduleDecider } from "./schedules/tick.ts";
export { runtimeOf } from "./service/runtime.ts";
export type { Columns, Database, Row, Run } from "./stores/database.ts";
export type { JobFilter, ListedRun, Trouble } from "./stores/listing.ts";
export type { News } from "./stores/notifications.ts";
export { changes, fields as members, insert, nameWithin, recordOf } from "./stores/sql/builder.ts";
export { where } from "./stores/sql/lists.ts";
export type { Store } from "./stores/store.ts";
export { checkSize } from "./validation/input.ts";
