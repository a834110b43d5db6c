import { inspect } from "node:util";
import type { JobHandlers, SchedulerOptions, WorkContract } from "@mesh/scheduler";

/** Handlers and contracts by name. */
// biome-ignore lint/suspicious/noExplicitAny: each contract declares its own input
export type WorkOption = Readonly<Record<string, JobHandlers[string] | WorkContract<any, unknown>>>;

/** The options of `createScheduler`, and how the module starts and stops it. */
export interface MeshModuleOptions extends SchedulerOptions<WorkOption> {
  /** The owner under which schedules are synced at startup. Required with `@Schedule`. */
  readonly owner?: string | undefined;
  /** The namespace of those schedules. */
  readonly scheduleNamespace?: string | undefined;
  /** If true, this process runs no Jobs and syncs no schedules. */
  readonly enqueueOnly?: boolean | undefined;
  /** How many Jobs this process runs at a time; 10 by default. */
  readonly concurrency?: number | undefined;
  /** The most Jobs to reserve, or false for none; 250 by default, or a larger `concurrency`. */
  readonly prefetch?: boolean | number | undefined;
  /** How long handlers may continue at shutdown before their signals are aborted; 25 by default. */
  readonly drainSeconds?: number | undefined;
}

const MAX_DRAIN_SECONDS = 1_000_000_000;

/** Checks what the scheduler never sees, or sees only at shutdown. */
export function checkOptions(options: MeshModuleOptions): void {
  if (typeof options !== "object" || options === null) {
    throw invalid("options must be an object with a store", options);
  }
  const { enqueueOnly = false, drainSeconds = 0 } = options;
  if (typeof enqueueOnly !== "boolean")
    throw invalid("enqueueOnly must be true or false", enqueueOnly);
  if (!Number.isFinite(drainSeconds) || drainSeconds > MAX_DRAIN_SECONDS) {
    throw invalid(`drainSeconds must be a number of at most ${MAX_DRAIN_SECONDS}`, drainSeconds);
  }
}

const invalid = (rule: string, found: unknown): TypeError =>
  new TypeError(`MeshModule: ${rule}, found ${inspect(found)}`);
