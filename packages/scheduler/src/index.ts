export type { Debounce, FlowLimits, WaitReason } from "@mesh/concurrency";
export type { Diagnostic, Instant } from "@mesh/input";
export { type CallError, type CallErrorCode, isCallError } from "./errors.ts";
export type { SchedulerEvent } from "./events.ts";
export type { FlowCalls, PauseOptions, WorkerView, WorkScope } from "./flow/client.ts";
export { PermanentError } from "./handlers/permanent-error.ts";
export type { InputSchema } from "./handlers/schema.ts";
export type { Stored } from "./handlers/values.ts";
export { toExpress } from "./http/handler.ts";
export type { Authorize, Permission } from "./http/routes.ts";
export type { BatchCalls, Handlers, JobCalls, JobFor, TypedJobView } from "./jobs/client.ts";
export type { EnqueuedJob, JobView } from "./jobs/enqueue.ts";
export type { FinishedJob, JobId, WaitCalls, WaitOptions } from "./jobs/wait-for.ts";
export type { BulkFilter } from "./manage/bulk.ts";
export type { ManageCalls } from "./manage/client.ts";
export type { JobsFilter } from "./manage/filter.ts";
export type { JobCounts, JobsPage, JobsQuery } from "./manage/list.ts";
export type { SchedulerOptions } from "./options.ts";
export type { JobReports } from "./queries/job-data.ts";
export type { JobDetails, RunView, ScheduleView } from "./queries/why.ts";
export type { JobWait } from "./queries/why-job.ts";
export { createScheduler, type Scheduler } from "./scheduler.ts";
export type { BackfillQuery, RunsQuery, ScheduleCalls } from "./schedules/client.ts";
export type { JobTemplate } from "./schedules/decide.ts";
export type { Applied, CronJob, CronJobInput, SuspendAll } from "./schedules/manage.ts";
export type { SyncCalls, Synced, SyncOptions } from "./schedules/sync.ts";
export { isStoreError, StoreError, type StoreErrorCode } from "./stores/errors.ts";
export type { Trouble } from "./stores/filters.ts";
export type { Store } from "./stores/store.ts";
export type { InNamespace, ScheduleScope } from "./validation/call-options.ts";
export type { When } from "./validation/input.ts";
export type { StopOptions } from "./validation/stop-options.ts";
export type {
  CompleteOptions,
  Handler,
  JobContext,
  JobHandlers,
  Middleware,
  Snoozed,
  WorkContext,
} from "./worker/handler.ts";
export { defineWork, type JobDefaults, type WorkDefinition } from "./worker/handler.ts";
export type { RunDueOptions, RunDueResult } from "./worker/run-due.ts";
