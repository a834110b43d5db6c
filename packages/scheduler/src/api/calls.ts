import type { WorkByName } from "../model/handler-context.ts";
import type { FlowCalls } from "./flow.ts";
import type {
  BatchCalls,
  DeleteCalls,
  Handlers,
  JobCalls,
  ManageCalls,
  PromoteCalls,
  RescheduleCalls,
} from "./jobs.ts";
import type { QueueCalls } from "./queues.ts";
import type { RegisterCalls } from "./register.ts";
import type { ScheduleCalls } from "./schedules.ts";
import type { MessageCalls } from "./send.ts";
import type { SyncCalls } from "./sync.ts";
import type { WaitCalls } from "./wait-for.ts";
import type { WatchCalls } from "./watch.ts";

/** The calls that a scheduler and a test scheduler share. */
export type SchedulerCalls<W extends WorkByName = Handlers> = ScheduleCalls &
  SyncCalls &
  JobCalls<W> &
  ManageCalls &
  DeleteCalls &
  PromoteCalls &
  RescheduleCalls &
  MessageCalls &
  BatchCalls<W> &
  FlowCalls<W> &
  QueueCalls &
  RegisterCalls<W> &
  WaitCalls &
  WatchCalls<W>;
