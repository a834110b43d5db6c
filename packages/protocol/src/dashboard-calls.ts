import type { Interval } from "@mesh/concurrency";
import { ALL, type List } from "./lists.ts";
import { at, withQuery } from "./paths.ts";
import type { AboutView, AttentionItem, AttentionView, Parsed, ScheduleView } from "./views.ts";

/** Two instants as ISO 8601 strings, both included; with `only`, what was not started in time. */
export interface BackfillSpan {
  readonly from: string;
  readonly to: string;
  readonly only?: "missed" | undefined;
}

interface Abortable {
  /** An `AbortSignal` that ends the request. */
  readonly signal?: unknown;
}

/** What the dashboard can do, too, over all schedules. Instants are ISO 8601 strings. */
export interface DashboardCalls {
  about(options?: Abortable): Promise<AboutView>;
  /** What needs attention, as the dashboard shows it. */
  attention(options?: Abortable): Promise<readonly AttentionView[]>;
  /**
   * Schedules by namespace and name, of all namespaces unless one is given. `after` is the last
   * `namespace/name` of the page before.
   */
  schedules(options?: {
    namespace?: string | undefined;
    after?: string | undefined;
    limit?: number | undefined;
  }): Promise<readonly ScheduleView[]>;
  /** Suspends all schedules until then, or until `resumeAll`. */
  suspendAll(options?: {
    until?: string | undefined;
    reason?: string | undefined;
    /** An alias for `reason`. */
    because?: string | undefined;
  }): Promise<void>;
  resumeAll(): Promise<void>;
  /** Does the work of a run, or of any other Job, again. */
  rerun(namespace: string, run: string): Promise<{ readonly jobId: string }>;
  /** The occurrences that a backfill would start, and those that it leaves out. */
  withoutRun(
    namespace: string,
    schedule: string,
    span: BackfillSpan,
  ): Promise<{ readonly occurrences: readonly string[]; readonly leftOut?: Interval }>;
  backfill(
    namespace: string,
    schedule: string,
    span: BackfillSpan,
  ): Promise<{ readonly jobIds: readonly string[] }>;
  /** What became of the occurrence at an instant, and why; without one, what is decided now. */
  why(
    namespace: string,
    schedule: string,
    options?: { at?: string | undefined },
  ): Promise<{ readonly why: string }>;
}

type Call = <T>(
  method: string,
  path: string | undefined,
  body?: unknown,
  signal?: unknown,
) => Promise<T>;

/** `/v1` accepts ISO 8601 instants, but returns epoch milliseconds: they are converted here. */
export const dashboardCalls = (call: Call, list: List): DashboardCalls => ({
  about: (o) => call("GET", "/api/about", undefined, o?.signal),
  async attention(o) {
    const items = await list<Parsed<AttentionItem>>(at("attention"), { ...ALL, ...o });
    return items.map((item) => ({ ...item, firstAt: iso(item.firstAt), lastAt: iso(item.lastAt) }));
  },
  schedules: (o) => call("GET", withQuery("/api/schedules", { ...o })),
  suspendAll: (o) => call("POST", at("suspend-all"), { ...o }),
  resumeAll: () => call("POST", at("resume-all"), {}),
  rerun: (namespace, run) => call("POST", at("namespaces", namespace, "jobs", run, "rerun"), {}),
  async withoutRun(namespace, name, span) {
    const path = withQuery(cronJob(namespace, name, "backfill"), { ...span });
    const found = await call<{ occurrences: readonly number[]; leftOut?: Interval }>("GET", path);
    return { ...found, occurrences: found.occurrences.map(iso) };
  },
  backfill: (namespace, name, span) => call("POST", cronJob(namespace, name, "backfill"), span),
  why: (namespace, name, o) => call("GET", withQuery(cronJob(namespace, name, "why"), { ...o })),
});

const cronJob = (namespace: string, name: string, verb: string): string | undefined =>
  at("namespaces", namespace, "cronjobs", name, verb);

const iso = (instant: number): string => new Date(instant).toISOString();
