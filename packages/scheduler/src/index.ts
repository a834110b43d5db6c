export type { Diagnostic, Instant } from "@mesh/input";
export type {
  BackfillQuery,
  Handlers,
  InNamespace,
  JobCalls,
  RunsQuery,
  ScheduleCalls,
} from "./client.ts";
export { type CallError, type CallErrorCode, isCallError } from "./errors.ts";
export type { SchedulerEvent } from "./events.ts";
export { toExpress } from "./http/handler.ts";
export type { Authorize, Permission } from "./http/routes.ts";
export type { EnqueuedJob, JobView } from "./jobs/enqueue.ts";
export type { JobDetails, RunView, ScheduleView } from "./queries/why.ts";
export { createScheduler, type Scheduler, type SchedulerOptions } from "./scheduler.ts";
export type { JobTemplate } from "./schedules/decide.ts";
export type { Applied, CronJob, SuspendAll } from "./schedules/manage.ts";
export { isStoreError, StoreError, type StoreErrorCode } from "./stores/errors.ts";
export type { Trouble } from "./stores/filters.ts";
export type { Store } from "./stores/store.ts";
export type { When } from "./validation/input.ts";
export type { StopOptions } from "./validation/stop-options.ts";
export type { Handler, JobContext, JobHandlers, WorkContext } from "./worker/execute.ts";
