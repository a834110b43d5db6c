import {
  type Backlog,
  formatCount,
  formatDuration,
  type HandlerOverview,
  type JobStatus,
  type StatusCounts,
} from "@mesh/views";
import type { JobFilter } from "../api/job-filter.ts";
import { to } from "../api/links.ts";
import { queuedFilter } from "./cause-lists.ts";

export const STATUS_LABELS: Readonly<Record<JobStatus, string>> = {
  pending: "Queued",
  running: "Running",
  failed: "Failed",
  succeeded: "Succeeded",
  cancelled: "Cancelled",
};

/** Measured on the server's clock, which the browser's may not match. */
export const ageOf = (dueAt: string | undefined, asOf: string): string =>
  dueAt === undefined ? "–" : formatDuration(Date.parse(asOf) - Date.parse(dueAt));

/** The pending Jobs that are not waiting. */
export const queuedOf = ({ queued, waiting }: Pick<Backlog, "queued" | "waiting">): number =>
  queued - waiting;

/** The counts and the leases are read one after the other, so they can disagree for a moment. */
export const runningOf = ({ counts, lost = 0 }: Pick<HandlerOverview, "counts" | "lost">): number =>
  Math.max(0, counts.running - lost);

const WAITING = { status: "pending", waiting: "snoozed" } as const;

/** A tile for each status, linked to its Jobs, and tiles for the oldest and the waiting Jobs. */
export function Totals(props: {
  readonly counts: StatusCounts;
  /** How many of `counts.running` have lost their worker. */
  readonly lost?: number | undefined;
  readonly backlog: Backlog;
  readonly oldestAge: string;
  readonly work?: string | undefined;
}) {
  const { backlog, oldestAge, work, lost = 0 } = props;
  const running = runningOf(props);
  const counts = { ...props.counts, pending: queuedOf(backlog), running };
  const format = backlog.isEstimate && backlog.waiting > 0 ? formatEstimate : formatCount;
  const [queued, ...others] = (Object.keys(STATUS_LABELS) as JobStatus[]).map((status) => (
    <a
      key={status}
      class="card"
      href={to.jobList({
        status,
        work,
        ...queuedFilter(status === "pending" && backlog.waiting > 0),
      })}
    >
      {STATUS_LABELS[status]}{" "}
      <strong class={status === "failed" && counts.failed > 0 ? "bad" : ""}>
        {(status === "pending" ? format : formatCount)(counts[status])}
        {status === "running" && lost > 0 && <small class="bad"> {formatCount(lost)} lost</small>}
      </strong>
    </a>
  ));
  return (
    <section class="tiles" aria-label="Totals">
      {queued}
      <div class="card">
        Oldest queued <strong>{oldestAge}</strong>
      </div>
      <a
        class="card"
        href={to.jobList({ ...WAITING, work })}
        title="For children, a message, a delayed step or the end of a snooze"
      >
        Waiting <strong>{format(backlog.waiting)}</strong>
      </a>
      {others}
    </section>
  );
}

/** Rounds down to three significant digits, as the server does in the backlog's causes. */
export function formatEstimate(count: number): string {
  const unit = 10 ** Math.max(0, String(count).length - 3);
  return `about ${formatCount(count - (count % unit))}`;
}

/** A table cell with a count that links to its Jobs. */
export function CountCell(props: {
  readonly status: JobStatus | "waiting";
  readonly count: number;
  readonly filter: JobFilter;
  readonly isEstimate?: boolean | undefined;
  /** Further Jobs of the same list, whose worker is lost. */
  readonly lost?: number | undefined;
}) {
  const { status, count, filter, isEstimate, lost } = props;
  const href = to.jobList({ ...(status === "waiting" ? WAITING : { status }), ...filter });
  return (
    <td class="figure" data-label={status === "waiting" ? "Waiting" : STATUS_LABELS[status]}>
      {count === 0 ? (
        <span class="quiet">0</span>
      ) : (
        <a class={status === "failed" ? "bad" : ""} href={href}>
          {isEstimate ? formatEstimate(count) : formatCount(count)}
        </a>
      )}
      {lost ? (
        <small>
          {" "}
          <a class="bad" href={href}>
            {formatCount(lost)} lost
          </a>
        </small>
      ) : null}
    </td>
  );
}
