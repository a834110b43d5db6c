export type { FlowLimits, GroupLimitChanges, GroupLimits, LimitChanges } from "@mesh/concurrency";
export type { Debounce, WaitReason } from "@mesh/concurrency/internal";
export type { Diagnostic, Instant } from "@mesh/input";
export { parseRetryAfter } from "@mesh/jobs";
export type { InNamespace, ScheduleScope } from "./api/arguments.ts";
export type { SchedulerCalls } from "./api/calls.ts";
export type { FlowCalls, PauseOptions, WorkerView, WorkScope } from "./api/flow.ts";
export type {
  BatchCalls,
  DeleteCalls,
  Handlers,
  JobCalls,
  JobFor,
  ManageCalls,
  PromoteCalls,
  RescheduleCalls,
  RescheduleOptions,
  RetryOptions,
} from "./api/jobs.ts";
export type { GroupLimitsPage, GroupLimitsQuery, GroupScope, QueueCalls } from "./api/queues.ts";
export type { RegisterCalls, Registered } from "./api/register.ts";
export type { BackfillQuery, RunsQuery, ScheduleCalls } from "./api/schedules.ts";
export type { MessageCalls, SendOptions, Sent } from "./api/send.ts";
export type { StreamEntry, WatchOptions } from "./api/stream-reader.ts";
export type { SyncCalls, Synced, SyncOptions } from "./api/sync.ts";
export type { FinishedJob, WaitCalls, WaitOptions } from "./api/wait-for.ts";
export type { WatchCalls } from "./api/watch.ts";
export { toExpress } from "./dashboard/handler.ts";
export type { Authorize, Permission } from "./dashboard/routes.ts";
export type { CallError, CallErrorCode, StoreErrorCode } from "./errors/errors.ts";
export {
  ChildFailedError,
  isCallError,
  isStoreError,
  PermanentError,
  StepTimeoutError,
  StoreError,
} from "./errors/errors.ts";
export { replayAfterWait } from "./handlers/context.ts";
export { RateLimitError } from "./handlers/execution/rate-limit.ts";
export { RetryAfterError } from "./handlers/execution/retry-after.ts";
export type { JobsFilter } from "./inspect/filter.ts";
export type { JobCounts, JobsPage, JobsQuery } from "./inspect/list.ts";
export type { JobDetails, JobReports, RunView, ScheduleView } from "./inspect/views.ts";
export type { ChildCounts } from "./inspect/wait-views.ts";
export type { JobWait } from "./inspect/why-job.ts";
export type { BulkFilter, RetryCounts } from "./manage/bulk.ts";
export type { Forcing } from "./manage/retry.ts";
export { type BatchContextOf, type ContextOf, defineWork } from "./model/contract.ts";
export type { EnqueuedJob, JobId, JobView, TypedJobView, When } from "./model/enqueued-job.ts";
export type { SchedulerEvent } from "./model/events.ts";
export type {
  CompleteOptions,
  EndedAttempt,
  FailedAttempt,
  FailedJob,
  Handler,
  InputSchema,
  JobContext,
  JobDefaults,
  Middleware,
  RegisterOptions,
  Snoozed,
  StepContext,
  StepOptions,
  SucceededAttempt,
  UndoContext,
  WorkContext,
  WorkContract,
  WorkDefinition,
} from "./model/handler.ts";
export type {
  BatchContext,
  BatchDefinition,
  BatchOptions,
  BatchResults,
  ChildOutcome,
  ChildrenOptions,
  EnqueueOptions,
  FailedJobContext,
  HandlerContext,
  JobHandlers,
  PatchOptions,
  ReceiveOptions,
} from "./model/handler-context.ts";
export type { JobTemplate } from "./model/schedule.ts";
export type { Stored } from "./model/values.ts";
export type { QueueView } from "./monitor/queues.ts";
export type { WithLeftOut } from "./schedules/backfill.ts";
export type { Applied, CronJob, CronJobInput, SuspendAll } from "./schedules/edit.ts";
export type { SchedulerOptions, StopOptions } from "./service/options.ts";
export type { RunDueOptions, RunDueResult } from "./service/run-due.ts";
export { createScheduler, type Scheduler } from "./service/scheduler.ts";
export type { CronJobFor, StrictScheduler } from "./service/strict.ts";
export type { Trouble } from "./stores/listing.ts";
export type { Store } from "./stores/store.ts";
