import { isTimeZone } from "@mesh/cron";
import { type At, formatCount } from "@mesh/views";
import type { ComponentChildren } from "preact";
import { useNow } from "../api/connection.ts";
import { type JobFilter, withQuery } from "../api/job-filter.ts";
import { clock, fromNow, MINUTE, moment, occurrenceTime, viewerZone } from "../format/times.ts";

// What all views are made of.

/** Where a view is, as the part of the address after `#`. */
export const to = {
  overview: "#/overview",
  handler: (work: string) => withQuery("#/overview", { work }),
  workers: "#/workers",
  schedules: "#/schedules",
  schedule: (namespace: string, name: string) => `#/schedules/${namespace}/${name}`,
  jobs: "#/jobs",
  jobList: (filter: JobFilter) => withQuery("#/jobs", filter),
  job: (namespace: string, id: string) => `#/jobs/${namespace}/${encodeURIComponent(id)}`,
  nodes: "#/nodes",
  try: (expression: string, zone: string, dst?: "Once") =>
    `#/try?${new URLSearchParams({ e: expression, tz: zone, ...(dst ? { dst } : {}) })}`,
};

/** An image as people call it: the usual registry and most of a digest say nothing. */
export const workName = (work: string): string =>
  work
    .replace(/^docker\.io\/(?:library\/)?/, "")
    .replace(/@sha256:([0-9a-f]{7})[0-9a-f]{57}$/, "@$1");

/** `1 Job`, `1,200 Jobs` */
export const countOf = (count: number, noun: string): string =>
  `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;

const INSTANT = /\d{4}-\d\d-\d\dT[\d:.]+Z(?: \([^)]*\))?/g;

/** The same text with its instants as whoever reads it would say them. */
export const readable = (text: string, now: number): string =>
  text.replace(INSTANT, (found) => {
    const at = Date.parse(found.split(" ")[0] as string);
    return occurrenceTime(at, now, at % MINUTE >= 1_000);
  });

/** How a status is said to people. */
export const WORDS: Readonly<Record<string, string>> = {
  pending: "queued",
  running: "running",
  succeeded: "succeeded",
  failed: "failed",
  cancelled: "cancelled",
  skip: "skipped",
  supersede: "superseded",
  expire: "did not run",
  soon: "upcoming",
};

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

interface Field {
  readonly name: string;
  readonly label: string;
  readonly type: "text" | "datetime-local";
}

/** Lets a long operation report its progress, and the user stop it. */
export interface Control {
  readonly signal: AbortSignal;
  readonly onProgress: (done: number) => void;
}

/** A change on the server, with the text of its confirmation. */
export interface Action {
  readonly name: string;
  /** What will happen, in a sentence or two. */
  readonly will: string;
  /** What it applies to, as labels and values. */
  readonly scope?: readonly (readonly [string, string])[] | undefined;
  /** Optional inputs. Empty ones are not passed to `run`. */
  readonly fields?: readonly Field[] | undefined;
  /** The number of Jobs of a bulk action, which has a progress bar and can be stopped. */
  readonly total?: number | undefined;
  /** Resolves to a description of the result. */
  readonly run: (given: Readonly<Record<string, string>>, control: Control) => Promise<string>;
  readonly isDanger?: boolean | undefined;
  /** Runs without a confirmation. */
  readonly isSure?: boolean | undefined;
}

/** An action that cannot be confirmed until its Jobs have been counted. */
export interface UncountedAction extends Omit<Action, "run"> {
  readonly count: (control: Control) => Promise<Action>;
}

export type Proposal = Action | UncountedAction;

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

/** A list that may not be there yet, or cannot be had. */
export function Fault({ error }: { readonly error?: Error | undefined }) {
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
