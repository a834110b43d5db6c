import type { ZoneSource } from "@mesh/cron";
import type { Definitions } from "../handlers/definitions.ts";
import type { Redactor } from "../inspect/redactor.ts";
import type { SchedulerEvent } from "../model/events.ts";
import type { Around } from "../model/handler.ts";
import type { JobRecord, KeptRecords } from "../model/records.ts";
import type { Retention } from "../model/writes.ts";
import type { Store } from "../stores/store.ts";

/** What all parts of a scheduler share. */
export interface Runtime {
  readonly store: Store;
  /** Where time zones are looked up; the data of the JavaScript engine if absent. */
  readonly zones?: ZoneSource | undefined;
  /** Absent in a control plane, whose Jobs have no handlers. */
  readonly definitions?: Definitions | undefined;
  readonly retention: Retention;
  readonly keep: KeptRecords;
  readonly emit: (event: SchedulerEvent) => void;
  /** Called with everything that happens here. */
  readonly watchers: Set<() => void>;
  readonly newId: () => string;
  /** The passes that failed when they last ran: together they are one outage of the store. */
  readonly failing: Set<unknown>;
  readonly recorder?: Recorder | undefined;
  /** Present for requests to a dashboard that hides fields. */
  readonly redactor?: Redactor | undefined;
  /** Present where OpenTelemetry is installed. */
  readonly telemetry?: Telemetry | undefined;
}

/** Traces and metrics through OpenTelemetry. They cost next to nothing while no SDK is set up. */
export interface Telemetry {
  /** The caller's active span, as a `traceparent`. */
  trace(): string | undefined;
  /** Starts the span of an attempt. */
  readonly around: Around;
  /** Ends that span, if there is one, as of the end of the handler `agoMs` earlier. */
  end?(attempt: object, read: () => AttemptResult & { readonly agoMs: number }): void;
  count(event: SchedulerEvent): void;
  /** Reports the queue's gauges until the returned function is called. */
  observe?(runtime: Runtime): () => void;
}

/** What became of an attempt. */
export interface AttemptResult {
  readonly outcome: "succeeded" | "failed" | "snoozed" | "cancelled" | "interrupted" | "lost";
  /** Present if it has failed or was lost. */
  readonly error?: { readonly type: string; readonly message: string };
  /** What the handler threw, in those cases. */
  readonly exception?:
    | { readonly name: string; readonly message: string; readonly stack: string }
    | undefined;
}

/** Counts in memory what this process does, so that the charts cost a Job no write. */
export interface Recorder {
  started(record: JobRecord): void;
  ended(record: JobRecord, runMs: number): void;
  count(event: SchedulerEvent): void;
  /** Adds the counts to the stored roll-ups. After an error they are kept for the next call. */
  flush(): Promise<void>;
}
