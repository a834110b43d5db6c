import type { FlowLimits } from "@mesh/concurrency";
import type { WorkSpec } from "../jobs/record.ts";
import type { JobRecord } from "../stores/records.ts";

/** The argument of a handler. */
export interface WorkContext<Input = unknown> {
  readonly input: Input;
  /** The id of the Job, with its namespace unless that is `default`. A later Job can reuse it. */
  readonly runId: string;
  /** Always set by the scheduler, see {@link JobContext}; optional in a context built by a test. */
  readonly idempotencyKey?: string;
  readonly namespace: string;
  /** Counted from 1. */
  readonly attempt: number;
  /**
   * Aborted with `signal.reason.code` set to `cancelled` or `deadline` when the attempt must end,
   * or to `stopping` or `leaseLost` when another worker will retry it.
   */
  readonly signal: AbortSignal;
  /** The occurrence or trigger time of a schedule's run; absent for other Jobs. */
  readonly scheduledAt?: Date | undefined;
  /** The missed occurrences that this run replaces. */
  readonly missed?: { readonly since: Date; readonly count: number } | undefined;
}

/** The context that the scheduler passes to a handler. */
export interface JobContext<Input = unknown> extends WorkContext<Input> {
  /** A UUID that all attempts of this Job share and no other Job has, even if its id is reused. */
  readonly idempotencyKey: string;
}

/** Values for the fields that a Job or a schedule's template leaves out. */
export type JobDefaults = Omit<WorkSpec, "name" | "work" | "input" | "group">;

/** A handler with its limits and the defaults of its Jobs. */
export interface WorkDefinition<Input = unknown> extends FlowLimits {
  readonly handler: (context: JobContext<Input>) => unknown;
  readonly defaults?: JobDefaults | undefined;
}

/** Returns its argument, with the type of the input inferred from the handler. */
export function defineWork<Input = unknown>(
  definition: WorkDefinition<Input>,
): WorkDefinition<Input> {
  return definition;
}

// biome-ignore lint/suspicious/noExplicitAny: each handler declares its own input
type AnyDefinition = WorkDefinition<any>;

/** Handlers by name, as functions or definitions. */
export type JobHandlers = Readonly<Record<string, AnyDefinition["handler"] | AnyDefinition>>;

/** Runs one kind of Job. The Job succeeds when the promise resolves; its value is discarded. */
export type Handler<Input = never> = (context: WorkContext<Input>) => unknown;

/** Wraps each attempt, for traces. */
export type Around = (context: WorkContext, record: JobRecord, run: () => unknown) => unknown;
