import type { RegisterOptions } from "../model/handler.ts";
import type { WorkByName } from "../model/handler-context.ts";
import type { FlowCalls } from "./flow.ts";
import type { BatchCalls, JobCalls } from "./jobs.ts";
import type { WaitCalls } from "./wait-for.ts";

/** The call that adds handlers to a scheduler. */
export interface RegisterCalls<W extends WorkByName> {
  /**
   * Adds handlers, as the option `work` does, also while the scheduler is started. Returns the same
   * scheduler, typed to enqueue for them. Throws, and adds nothing, if a handler is invalid or
   * already registered, or if a queue already has other limits. Until a started scheduler has a
   * handler, its `keepDays` applies to all Jobs of the store.
   */
  register<More extends WorkByName>(work: More, options?: RegisterOptions): Registered<W & More>;
}

/** The calls of a scheduler whose types depend on its handlers. */
export interface Registered<W extends WorkByName>
  extends JobCalls<W>,
    BatchCalls<W>,
    FlowCalls<W>,
    WaitCalls,
    RegisterCalls<W> {}
