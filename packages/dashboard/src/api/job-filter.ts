import { dateTime } from "../format/times.ts";
import { stateOfMany, WORDS } from "../format/words.ts";

/** The filter's parameters, which are the same in the dashboard's URL and in the API. */
export const FILTER_LABELS = {
  status: "Status",
  waiting: "Waiting",
  work: "Handler",
  group: "Group",
  parent: "Parent",
  namespace: "Namespace",
  since: "Since",
  until: "Until",
  search: "Search",
  error: "Error",
} as const;

export type FilterField = keyof typeof FILTER_LABELS;
export type JobFilter = { readonly [Field in FilterField]?: string | undefined };

const WAITING_LABELS = new Map([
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

/** A label and a value for each condition other than the status. */
export function describeFilter(filter: JobFilter): readonly (readonly [string, string])[] {
  return (Object.keys(FILTER_LABELS) as FilterField[]).flatMap((field) => {
    const value = filter[field];
    if (value === undefined || field === "status") return [];
    const at = field === "since" || field === "until" ? Date.parse(value) : Number.NaN;
    const label = field === "waiting" ? waitingLabel(value) : value;
    const text = Number.isNaN(at) ? label : dateTime(at);
    return [[FILTER_LABELS[field], text || "None"] as const];
  });
}
