import { type Backlog, type BacklogCause, formatCount, type Overview } from "@mesh/views";
import { useData } from "../api/connection.ts";
import { to } from "../components/kit.tsx";
import { queuedOf } from "./counts.tsx";
import { groupFilter } from "./groups.ts";

const TONES = ["strong", "warning", "faint", "teal"];
const toneAt = (index: number): string => `tone-${TONES[index] ?? "rest"}`;

/** These lie in the Job itself. The others hold back Jobs that are due. */
const OWN_REASONS = ["delayed", "backoff", "debounced", "dependency"];

function waitingOf({ reason, group }: BacklogCause): string | undefined {
  if (reason === "unknown" || (reason === "ordered" && group === undefined)) return undefined;
  return OWN_REASONS.includes(reason) ? reason : "due";
}

/** These hold back the Jobs of some handlers only. */
const HANDLER_REASONS = ["globalLimit", "groupLimit", "rateLimit", "paused", "noWorker"];

/**
 * The queued Jobs of a cause. The filter takes one handler, and cannot tell apart the causes that
 * hold back due Jobs. So a cause of several handlers leads to its main one, not to all due Jobs.
 */
export function causeLink(cause: BacklogCause, only = cause.work): string {
  const isOfHandlers = cause.group === undefined && HANDLER_REASONS.includes(cause.reason);
  const work = only ?? (isOfHandlers ? cause.mainWork : undefined);
  const group = groupFilter(cause.group);
  return to.jobList({ status: "pending", work, ...group, waiting: waitingOf(cause) });
}

/** The causes of the queued Jobs, without the waiting ones. */
export const queuedCauses = ({ causes }: Backlog): readonly BacklogCause[] =>
  causes.filter(({ reason }) => reason !== "snoozed");

/** Why the queued Jobs wait, in one line over a bar of each cause's share. */
export function BacklogCard(props: {
  readonly backlog: Backlog;
  readonly work?: string | undefined;
}) {
  const { isEstimate } = props.backlog;
  const queued = queuedOf(props.backlog);
  const causes = mainCauses(queuedCauses(props.backlog));
  if (queued === 0) return <p class="card calm">No Jobs are queued.</p>;
  return (
    <section class="card backlog" aria-label="Backlog">
      <p>
        <strong>{formatCount(queued)} queued:</strong>{" "}
        {causes.map((cause, index) => (
          <>
            <span class="backlog-cause">
              <i class={`swatch ${toneAt(index)}`} />
              <a href={causeLink(cause, props.work)}>{cause.text}</a>
              {index < causes.length - 1 ? "," : ""}
            </span>{" "}
          </>
        ))}
        {isEstimate ? <small class="quiet">(estimated from a sample)</small> : null}
      </p>
      <div class="backlog-bar">
        {causes.map(({ count, text }, index) => (
          <i key={index} class={toneAt(index)} title={text} style={{ flexGrow: count }} />
        ))}
      </div>
    </section>
  );
}

/** One cause for each color, and the sum of all others, as in the server's summary. */
function mainCauses(causes: readonly BacklogCause[]): readonly BacklogCause[] {
  if (causes.length <= TONES.length) return causes;
  const count = causes.slice(TONES.length).reduce((sum, cause) => sum + cause.count, 0);
  const others = { reason: "unknown", count, text: `${formatCount(count)} for other reasons` };
  return [...causes.slice(0, TONES.length), others];
}

/** The backlog as a link to the Overview; nothing while no Job is queued. */
export function BacklogBanner() {
  const backlog = useData<Overview>("queue/overview").value?.backlog;
  if (backlog === undefined || queuedOf(backlog) === 0) return null;
  return (
    <a class="card backlog-banner" href={to.overview}>
      <span>{backlog.summary}</span> <span aria-hidden="true">Overview →</span>
    </a>
  );
}
