/**
 * The scheduler's internals, kept for compatibility. This entry gains no exports.
 *
 * @deprecated Use `createControlPlane` from `@mesh/scheduler/control-plane`.
 * @packageDocumentation
 */

import type { Instant } from "@mesh/input";
import type { Runtime } from "./runtime/context.ts";
import { startLoop as startWakeLoop } from "./runtime/loop.ts";

export { scheduleCalls } from "./api/schedules.ts";
export { liveStreams, pageFile } from "./http/handler.ts";
export type { ApiParts, Route as PageRoute } from "./http/routes.ts";
export { handleApi as answerApi, ROUTES as pageRoutes } from "./http/routes.ts";
export type { Naming } from "./inspect/job-page.ts";
export { type EnqueuedJob, recordOfJob } from "./jobs/enqueue.ts";
export { passTime, readJobs } from "./jobs/maintenance.ts";
export { type PendingEvent as Sending, type Sent, sendEvents } from "./jobs/transitions.ts";
export type { SchedulerEvent } from "./model/events.ts";
export type { RunFacts, WorkSpec, WorkState } from "./model/job-state.ts";
export { factsOf, newRecord, readJob } from "./model/job-state.ts";
export type { JobKey, JobRecord, ScheduleRecord } from "./model/records.ts";
export { keyText } from "./model/records.ts";
export { type JobTemplate, stateOf } from "./model/schedule.ts";
export { withoutClaim as givenBack } from "./model/writes.ts";
export { gather } from "./runtime/batcher.ts";
export type { Runtime } from "./runtime/context.ts";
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

/** A repeated pass, never run twice at a time. */
export interface Loop {
  /** Runs a pass soon; several calls before it starts are one. */
  look(): void;
  /** Starts no further pass, and resolves when the last one has ended. */
  stop(): Promise<void>;
}

/** Runs `pass` at once, on each `look`, and at the instant that the last pass returned. */
export function startLoop(
  runtime: Pick<Runtime, "store" | "emit" | "failing">,
  pass: () => Promise<Instant | undefined>,
): Loop {
  const { wake, stop } = startWakeLoop(runtime, pass);
  return { look: wake, stop };
}
