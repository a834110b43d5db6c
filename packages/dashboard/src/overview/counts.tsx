import { formatCount, formatDuration, type JobStatus, type StatusCounts } from "@mesh/views";
import { to } from "../components/kit.tsx";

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

/** A tile for each status, linked to its Jobs, and one for the oldest queued Job. */
export function Totals(props: {
  readonly counts: StatusCounts;
  readonly oldestAge: string;
  readonly work?: string | undefined;
}) {
  const { counts, oldestAge, work } = props;
  const [queued, ...others] = (Object.keys(STATUS_LABELS) as JobStatus[]).map((status) => (
    <a key={status} class="card" href={to.jobList({ status, work })}>
      {STATUS_LABELS[status]}{" "}
      <strong class={status === "failed" && counts.failed > 0 ? "bad" : ""}>
        {formatCount(counts[status])}
      </strong>
    </a>
  ));
  return (
    <section class="tiles" aria-label="Totals">
      {queued}
      <div class="card">
        Oldest queued <strong>{oldestAge}</strong>
      </div>
      {others}
    </section>
  );
}

/** Rounds down to three significant digits, as the server does in the backlog's causes. */
function formatEstimate(count: number): string {
  const unit = 10 ** Math.max(0, String(count).length - 3);
  return `about ${formatCount(count - (count % unit))}`;
}

/** A table cell with a count that links to its Jobs. */
export function CountCell(props: {
  readonly status: JobStatus;
  readonly count: number;
  readonly filter: Readonly<Record<string, string>>;
  readonly isEstimate?: boolean | undefined;
}) {
  const { status, count, filter, isEstimate } = props;
  return (
    <td class="figure" data-label={STATUS_LABELS[status]}>
      {count === 0 ? (
        <span class="quiet">0</span>
      ) : (
        <a class={status === "failed" ? "bad" : ""} href={to.jobList({ status, ...filter })}>
          {isEstimate ? formatEstimate(count) : formatCount(count)}
        </a>
      )}
    </td>
  );
}
