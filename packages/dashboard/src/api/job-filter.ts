import { FILTERS_OF_ROUTE, JOB_FILTERS, type JobFilterField } from "@mesh/views";
import { dateTime } from "../format/times.ts";
import { stateOfMany, WORDS } from "../format/words.ts";

/** The filter's parameters, which are the same in the dashboard's URL and in the API. */
export const FILTER_LABELS: Readonly<Record<JobFilterField, string>> = {
  status: "Status",
  isDue: "Due",
  waiting: "Waiting",
  queue: "Queue",
  work: "Handler",
  group: "Group",
  unique: "Unique key",
  parent: "Parent",
  namespace: "Namespace",
  since: "Since",
  until: "Until",
  search: "Search",
  error: "Error",
  failure: "Failure",
};

export type JobFilter = { readonly [Field in JobFilterField]?: string | undefined };

/** The part of the filter that a route takes. */
export const filterFor = (route: keyof typeof FILTERS_OF_ROUTE, filter: JobFilter): JobFilter =>
  Object.fromEntries(FILTERS_OF_ROUTE[route].map((field) => [field, filter[field]]));

export const DUE_LABELS: Readonly<Record<string, string>> = { true: "Now", false: "Later" };

export const OPEN_FAILURE = "Needs attention";

const WAITING_LABELS = new Map([
  ["queued", "In the queue"],
  ["due", "Due, but not started"],
  ["delayed", "Delayed"],
  ["backoff", "In backoff"],
  ["retry", "For a retry"],
  ["snoozed", "For children, a message, a step or a snooze"],
  ["debounced", "Debounced"],
  ["dependency", "For other Jobs"],
]);

export const waitingLabel = (waiting: string): string => WAITING_LABELS.get(waiting) ?? waiting;

/** What the selected Jobs are, such as "failed"; undefined without a status. */
export function statusWordOf({ status = "", waiting }: JobFilter): string | undefined {
  if (waiting === undefined) return WORDS[stateOfMany(status)];
  return WORDS[waiting === "snoozed" ? "waiting" : status];
}

/** Appends the parameters that are defined. */
export function withQuery(
  path: string,
  query: Readonly<Record<string, string | number | boolean | undefined>>,
): string {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, `${value}`]],
  );
  return pairs.length === 0 ? path : `${path}?${new URLSearchParams(pairs)}`;
}

/**
 * A group, a unique key and a parent belong to one namespace, which is `default` if none is given.
 */
export const impliedNamespace = ({ namespace, group, unique, parent }: JobFilter) =>
  namespace === undefined && (group ?? unique ?? parent) !== undefined ? "default" : undefined;

/** A label and a value for each condition other than the status, also for an implied namespace. */
export function describeFilter(given: JobFilter): readonly (readonly [string, string])[] {
  const filter = { ...given, namespace: given.namespace ?? impliedNamespace(given) };
  return FILTERS_OF_ROUTE.jobs.flatMap((field) => {
    const value = filter[field];
    if (value === undefined || field === "status") return [];
    const at = JOB_FILTERS[field].kind === "time" ? Date.parse(value) : Number.NaN;
    const names = { waiting: waitingLabel(value), isDue: DUE_LABELS[value], failure: OPEN_FAILURE };
    const label: string = Reflect.get(names, field) ?? value;
    const text = Number.isNaN(at) ? label : dateTime(at);
    return [[FILTER_LABELS[field], text || "None"] as const];
  });
}
