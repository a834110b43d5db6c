import {
  type Backlog,
  type BacklogCause,
  formatCount,
  type HandlerOverview,
  type Overview,
} from "@mesh/views";
import { useData } from "../api/data.ts";
import { to } from "../api/links.ts";
import { Empty } from "../components/kit.tsx";
import { listOfCause } from "./cause-lists.ts";
import { queuedOf } from "./counts.tsx";

const TONES = ["strong", "warning", "faint", "teal"];
const toneAt = (index: number): string => `tone-${TONES[index] ?? "rest"}`;

const AMONG: Readonly<Record<string, string>> = { due: "due Jobs", dependency: "blocked Jobs" };

/** A cause as a link to its Jobs. If that list has other Jobs too, the link says so instead. */
export function Cause(props: {
  readonly cause: BacklogCause;
  readonly handlers: readonly HandlerOverview[];
  readonly work?: string | undefined;
}) {
  const { cause, handlers, work = cause.work } = props;
  const { filter, isExact } = listOfCause({ ...cause, work }, handlers);
  const href = to.jobList(filter);
  if (isExact) return <a href={href}>{cause.text}</a>;
  return (
    <span>
      {cause.text}{" "}
      <span class="quiet">
        (among <a href={href}>{AMONG[filter.waiting ?? ""] ?? "queued Jobs"}</a>)
      </span>
    </span>
  );
}

/** The causes of the queued Jobs, without the waiting ones. */
export const queuedCauses = ({ causes }: Backlog): readonly BacklogCause[] =>
  causes.filter(({ reason }) => reason !== "snoozed");

/** Why the queued Jobs wait, in one line over a bar of each cause's share. */
export function BacklogCard(props: {
  readonly backlog: Backlog;
  readonly handlers: readonly HandlerOverview[];
  readonly work?: string | undefined;
}) {
  const { isEstimate } = props.backlog;
  const queued = queuedOf(props.backlog);
  const causes = mainCauses(queuedCauses(props.backlog));
  if (queued === 0) return <Empty class="card calm">No Jobs are queued.</Empty>;
  return (
    <section class="card backlog" aria-label="Backlog">
      <p>
        <strong>{formatCount(queued)} queued:</strong>{" "}
        {causes.map((cause, index) => (
          <>
            <span class="backlog-cause">
              <i class={`swatch ${toneAt(index)}`} />
              <Cause cause={cause} handlers={props.handlers} work={props.work} />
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
