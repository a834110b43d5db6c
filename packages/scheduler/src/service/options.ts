import type { ZoneSource } from "@mesh/cron";
import type { Handlers } from "../api/jobs.ts";
import type { Authorize } from "../http/routes.ts";
import type { SchedulerEvent } from "../model/events.ts";
import type { JobHandlers, Middleware } from "../model/handler.ts";
import type { Store } from "../stores/store.ts";

/** The options of `createScheduler`. */
export interface SchedulerOptions<W extends JobHandlers = Handlers> {
  readonly store: Store;
  /** Handlers by name. A process that only enqueues needs none. */
  readonly work?: W | undefined;
  /** Wraps each attempt of every handler, the first outermost. */
  readonly middleware?: readonly Middleware[] | undefined;
  /** Authorizes requests to `handler`. Without it, every request is refused. */
  readonly authorize?: Authorize | undefined;
  /** The dashboard's title; `Mesh` by default. */
  readonly title?: string | undefined;
  /**
   * Fields of inputs, results, steps and progress that `handler` hides from display and search.
   * Each is a name such as `password` or the end of a path such as `card.number`, in any case.
   */
  readonly redact?: readonly string[] | undefined;
  /** Receives this scheduler's events. Without it, problems become process warnings. */
  readonly onEvent?: ((event: SchedulerEvent) => void) | undefined;
  /** Retention in days of finished Jobs (7), occurrence outcomes (90) and evidence (30). */
  readonly keepDays?:
    | {
        readonly jobs?: number | undefined;
        readonly ledger?: number | undefined;
        readonly evidence?: number | undefined;
      }
    | undefined;
  /** How long a Job's lease lasts without a heartbeat; 30 by default. */
  readonly leaseSeconds?: number | undefined;
  /** How long a handler may run after its signal is aborted; 20 by default. */
  readonly graceSeconds?: number | undefined;
  /** The source of time zone data; the JavaScript runtime's by default. */
  readonly zones?: ZoneSource | undefined;
}
