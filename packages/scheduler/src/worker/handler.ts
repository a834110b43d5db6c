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

/** Handlers by name. */
// biome-ignore lint/suspicious/noExplicitAny: each handler declares its own input
export type JobHandlers = Readonly<Record<string, (context: JobContext<any>) => unknown>>;

/** Runs one kind of Job. The Job succeeds when the promise resolves; its value is discarded. */
export type Handler<Input = never> = (context: WorkContext<Input>) => unknown;

/** Wraps each attempt, for traces. */
export type Around = (context: WorkContext, record: JobRecord, run: () => unknown) => unknown;
