import {
  type Backlog,
  type BacklogCause,
  formatCount,
  type GroupName,
  type HandlerOverview,
  type Overview,
} from "@mesh/views";
import { useMemo } from "preact/hooks";
import { useData } from "../api/data.ts";
import { groupBy } from "../api/folds.ts";
import type { JobFilter } from "../api/job-filter.ts";
import { to } from "../api/links.ts";
import { Empty, PausedNote } from "../components/kit.tsx";
import { useSteady } from "../components/steady.ts";
import { listOfCause, queuedFilter } from "./cause-lists.ts";
import { formatEstimate, queuedOf } from "./counts.tsx";
import { groupFilter, groupKey, groupLabel } from "./groups.ts";
import { queueLabel } from "./queues.ts";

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

/** A group that has more than half of the queued Jobs of a limited queue. */
export interface MainGroup {
  readonly group: GroupName;
  readonly count: number;
  /** The queued Jobs of all groups. */
  readonly total: number;
  readonly isEstimate: boolean;
  /** The handler or queue, in words and as a filter. */
  readonly label: string;
  readonly scope: JobFilter;
}

/**
 * The main group among some handlers of one queue. The causes may not name it: they name a group
 * only while that is at its own limit, and the limit of the whole queue can hold it back first.
 */
export function mainGroupOf(handlers: readonly HandlerOverview[]): MainGroup | undefined {
  const [first] = handlers;
  if (first === undefined || first.limits.length === 0) return undefined;
  const total = handlers.reduce((sum, { backlog }) => sum + queuedOf(backlog), 0);
  const loads = handlers.flatMap(({ groups }) => groups);
  for (const own of groupBy(loads, ({ group }) => groupKey(group)).values()) {
    const count = own.reduce((sum, load) => sum + queuedOf(load), 0);
    if (count <= total / 2 || count < 2) continue;
    const isWhole = handlers.length > 1;
    return {
      group: own[0].group,
      count,
      total,
      isEstimate: handlers.some(({ backlog }) => backlog.isEstimate),
      label: isWhole ? queueLabel(first) : first.work,
      scope: {
        ...(isWhole ? { queue: first.queue.name } : { work: first.work }),
        ...queuedFilter(own.some(({ waiting }) => waiting > 0)),
      },
    };
  }
  return undefined;
}

/** `Group acme has 90 of the 100 queued Jobs`, with a link to them. */
export function MainGroupNote({ main }: { readonly main: MainGroup }) {
  const { group, count, total, isEstimate, scope } = main;
  return (
    <>
      Group {groupLabel(group)} has{" "}
      <a href={to.jobList({ status: "pending", ...scope, ...groupFilter(group) })}>
        {(isEstimate ? formatEstimate : formatCount)(count)} of the {formatCount(total)} queued Jobs
      </a>
    </>
  );
}

/** How many main groups the backlog card names. The handler table names the others. */
const SHOWN_MAIN_GROUPS = 3;

/** Why the queued Jobs wait, in one line over a bar of each cause's share, and whose they are. */
export function BacklogCard(props: {
  readonly backlog: Backlog;
  readonly handlers: readonly HandlerOverview[];
  readonly work?: string | undefined;
}) {
  const latest = useMemo(() => props, [props.backlog]);
  const {
    value = latest,
    isBehind,
    listeners,
  } = useSteady(queuedOf(latest.backlog) > 0 ? latest : undefined);
  const { backlog, handlers, work } = value;
  const { isEstimate } = backlog;
  const queued = queuedOf(backlog);
  const causes = mainCauses(queuedCauses(backlog));
  const mainGroups = [...groupBy(handlers, ({ queue }) => queue.name).values()]
    .flatMap((own) => mainGroupOf(own) ?? [])
    .sort((a, b) => b.count - a.count)
    .slice(0, SHOWN_MAIN_GROUPS);
  if (queued === 0) return <Empty class="card calm">No Jobs are queued.</Empty>;
  return (
    <section class="card backlog" aria-label="Backlog" {...listeners}>
      <PausedNote isBehind={isBehind} />
      <p>
        <strong>{formatCount(queued)} queued:</strong>{" "}
        {causes.map((cause, index) => (
          <>
            <span class="backlog-cause">
              <i class={`swatch ${toneAt(index)}`} />
              <Cause cause={cause} handlers={handlers} work={work} />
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
      {mainGroups.map((main) => (
        <p key={main.label} class="backlog-group">
          <MainGroupNote main={main} /> of {main.label}.
        </p>
      ))}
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
