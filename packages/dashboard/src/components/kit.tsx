import { isTimeZone } from "@mesh/cron";
import { type At, formatCount, type ScheduleRow } from "@mesh/views";
import type { ComponentChildren } from "preact";
import type { Proposal } from "../api/actions.ts";
import { useNow } from "../api/connection.ts";
import { type JobFilter, withQuery } from "../api/job-filter.ts";
import { clock, fromNow, MINUTE, moment, occurrenceTime, viewerZone } from "../format/times.ts";
import { WORDS } from "../format/words.ts";

// The links, labels and controls that all views share.

/** Where a view is, as the part of the address after `#`. */
export const to = {
  overview: "#/overview",
  handler: (work: string) => withQuery("#/overview", { work }),
  workers: "#/workers",
  workersOf: (work: string) => withQuery("#/workers", { work }),
  schedules: "#/schedules",
  schedule: (namespace: string, name: string) => `#/schedules/${namespace}/${name}`,
  jobs: "#/jobs",
  jobList: (filter: JobFilter) => withQuery("#/jobs", filter),
  job: (namespace: string, id: string) => `#/jobs/${namespace}/${encodeURIComponent(id)}`,
  nodes: "#/nodes",
  try: ({ schedule, timezone = "UTC", dialect, dst }: ScheduleRow["spec"]) =>
    `#/try?${new URLSearchParams({
      e: schedule,
      tz: timezone,
      ...(dialect && { dialect }),
      ...(dst && { dst }),
    })}`,
};

const QUOTE_OR_INSTANT = /"(?:[^"\\]|\\.)*"|\d{4}-\d\d-\d\dT[\d:.]+Z(?: \([^)]*\))?/g;

/** Rewrites the instants in a string as local times, except within a quoted name. */
export const readable = (text: string, now: number): string =>
  text.replace(QUOTE_OR_INSTANT, (found) => {
    if (found.startsWith('"')) return found;
    const at = Date.parse(found.split(" ")[0] as string);
    return occurrenceTime(at, now, at % MINUTE >= 1_000);
  });

export const Status = ({ of }: { readonly of: string }) => (
  <span class={`pill ${of}`}>{WORDS[of] ?? of}</span>
);

/** An instant where the viewer is; how long ago, and where else it matters, on a second line. */
export function Time({ at, zone }: { readonly at: At; readonly zone?: string | undefined }) {
  const now = useNow();
  const instant = Date.parse(at);
  const isKnown = zone !== undefined && isTimeZone(zone);
  const isElsewhere = isKnown && clock(instant, zone) !== clock(instant);
  const there = isElsewhere ? ` (${clock(instant, zone)} in ${zone})` : "";
  return (
    <time dateTime={at} title={`${at}${there}`} class="numbers">
      {moment(instant, now)}
      {there}
    </time>
  );
}

/** `03:00:12`, with the day unless it is today. */
export const ExactTime = ({ at }: { readonly at: At }) => (
  <time class="numbers" dateTime={at} title={at}>
    {occurrenceTime(Date.parse(at), Date.now(), true)}
  </time>
);

export function Ago({ at }: { readonly at: At }) {
  // The last tick can be older than an event that has just arrived.
  const now = Math.max(useNow(), Date.now());
  return <span class="quiet numbers">{fromNow(Date.parse(at), now)}</span>;
}

let propose = (_: Proposal): void => undefined;

/** Registers the dialog that all action buttons open. */
export function onPropose(listener: typeof propose): void {
  propose = listener;
}

export function ActionButton({
  action,
  kind = "",
  children,
}: {
  readonly action: Proposal;
  readonly kind?: "main" | "danger" | "plain" | "" | undefined;
  readonly children?: ComponentChildren;
}) {
  return (
    <button
      type="button"
      class={`action ${kind}`}
      title={action.isSure ? action.will : undefined}
      onClick={() => propose(action)}
    >
      {children ?? action.name}
    </button>
  );
}

/** The error of a failed request, if there is one. */
export function ErrorMessage({ error }: { readonly error?: Error | undefined }) {
  if (error === undefined) return null;
  return (
    <p class="card bad" role="alert">
      {error.message}
    </p>
  );
}

export const zoneName = viewerZone.replaceAll("_", " ");

export const ProgressBar = ({ done, total }: { readonly done: number; readonly total: number }) => (
  <div class="progress-bar">
    <progress aria-label="Progress" max={total} value={done} />
    <span class="numbers">
      {formatCount(done)} of {formatCount(total)}
    </span>
  </div>
);
