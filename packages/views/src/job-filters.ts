/** A query parameter that selects Jobs. */
export interface JobFilterParameter {
  /** What it accepts, unless that is any text. */
  readonly kind?: "boolean" | "time" | readonly string[];
  /** Whether `queue/totals` takes it: Jobs are counted by it without a search. */
  readonly isCounted?: true;
}

const PARAMETERS = {
  status: { kind: ["pending", "running", "succeeded", "failed", "cancelled"] },
  isDue: { kind: "boolean" },
  waiting: {
    kind: ["due", "delayed", "backoff", "retry", "snoozed", "debounced", "dependency", "queued"],
  },
  queue: { isCounted: true },
  work: { isCounted: true },
  group: { isCounted: true },
  unique: {},
  parent: { isCounted: true },
  namespace: { isCounted: true },
  since: { kind: "time", isCounted: true },
  until: { kind: "time", isCounted: true },
  search: {},
  error: {},
  failure: { kind: ["open"], isCounted: true },
} as const;

export type JobFilterField = keyof typeof PARAMETERS;

/** The filter of the Job list. The routes, the OpenAPI document and the dashboard all read this. */
export const JOB_FILTERS: Readonly<Record<JobFilterField, JobFilterParameter>> = PARAMETERS;

const fieldsWhere = (isTaken: (field: JobFilterField) => boolean): readonly JobFilterField[] =>
  (Object.keys(JOB_FILTERS) as JobFilterField[]).filter(isTaken);

/** The fields that each route takes. */
export const FILTERS_OF_ROUTE = {
  jobs: /* @__PURE__ */ fieldsWhere(() => true),
  totals: /* @__PURE__ */ fieldsWhere((field) => JOB_FILTERS[field].isCounted === true),
  failures: /* @__PURE__ */ fieldsWhere(
    (field) => !["status", "isDue", "waiting", "error"].includes(field),
  ),
} as const;
