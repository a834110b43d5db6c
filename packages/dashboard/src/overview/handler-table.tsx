import { formatCount, type HandlerOverview, type Overview } from "@mesh/views";
import { useMemo, useState } from "preact/hooks";
import { to } from "../api/links.ts";
import { Empty, PausedNote } from "../components/kit.tsx";
import { useSteadyRows } from "../components/steady.ts";
import { latency } from "../format/times.ts";
import { Cause, MainGroupNote, mainGroupOf, queuedCauses } from "./backlog.tsx";
import { queuedFilter } from "./cause-lists.ts";
import { ageOf, CountCell, queuedOf, runningOf, STATUS_LABELS } from "./counts.tsx";
import { HandlerBadges } from "./handler-state.tsx";
import { Limits, OverrideBadge } from "./limits.tsx";
import { PauseButton } from "./pauses.tsx";

/** More rows would push the failures and charts out of sight. */
const SHOWN_HANDLERS = 10;
const SHOWN_CAUSES = 2;
const STATUSES = ["running", "failed", "succeeded"] as const;

const byUrgency = (a: HandlerOverview, b: HandlerOverview): number =>
  queuedOf(b.backlog) - queuedOf(a.backlog) ||
  b.counts.failed - a.counts.failed ||
  b.pauses.length - a.pauses.length;

/** The handlers, the most backed up first. */
export function HandlerTable(props: {
  readonly overview: Overview;
  readonly search: string;
  readonly onSearch: (search: string) => void;
}) {
  const { overview, search, onSearch } = props;
  const { handlers, asOf } = overview;
  const [isExpanded, setExpanded] = useState(false);
  const latest = useMemo(() => handlers.toSorted(byUrgency), [handlers]);
  const { rows, isBehind, listeners } = useSteadyRows(latest, ({ work }) => work);
  const matches = rows.filter(({ work, queue }) =>
    `${work}\n${queue.name}`.toLowerCase().includes(search.trim().toLowerCase()),
  );
  const shown = isExpanded ? matches : matches.slice(0, SHOWN_HANDLERS);
  return (
    <section aria-label="Handlers">
      <div class="row tools">
        <h2>Handlers</h2>
        {handlers.length <= SHOWN_HANDLERS && search === "" ? null : (
          <input
            class="push"
            type="search"
            aria-label="Search handlers"
            placeholder={`Search ${handlers.length} handlers`}
            value={search}
            onInput={(event) => onSearch(event.currentTarget.value)}
          />
        )}
      </div>
      {matches.length === 0 ? (
        <Empty>
          {search === ""
            ? "A handler appears here once a worker starts or a Job is enqueued."
            : "No handler matches this search."}
        </Empty>
      ) : (
        <div class="card records" {...listeners}>
          <PausedNote isBehind={isBehind} />
          <table>
            <thead>
              <tr>
                <th>Handler</th>
                <th class="figure">Queued</th>
                <th class="figure">Oldest</th>
                <th>Why queued</th>
                <th>Limits</th>
                <th class="figure">Waiting</th>
                {STATUSES.map((status) => (
                  <th key={status} class="figure">
                    {STATUS_LABELS[status]}
                  </th>
                ))}
                <th>
                  <span class="hidden">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {shown.map((handler) => (
                <HandlerRow key={handler.work} handler={handler} asOf={asOf} />
              ))}
            </tbody>
          </table>
          {matches.length <= SHOWN_HANDLERS ? null : (
            <button type="button" class="plain" onClick={() => setExpanded(!isExpanded)}>
              {isExpanded ? "Show fewer" : `Show all ${matches.length} handlers`}
            </button>
          )}
        </div>
      )}
    </section>
  );
}

function HandlerRow(props: { readonly handler: HandlerOverview; readonly asOf: string }) {
  const { handler, asOf } = props;
  const { work, counts, backlog, oldestDueAt, lastHour } = handler;
  const { isEstimate } = backlog;
  const causes = queuedCauses(backlog);
  const main = mainGroupOf([handler]);
  const notes = [
    causes.length > SHOWN_CAUSES && "and other causes",
    isEstimate && "(estimated)",
  ].filter(Boolean);
  return (
    <tr>
      <th scope="row">
        <a href={to.handler(work)}>{work}</a> <HandlerBadges handler={handler} />
        {lastHour.runMs === undefined ? null : (
          <small class="quiet">
            Last hour: {formatCount(lastHour.succeeded)} succeeded, run p95{" "}
            {latency(lastHour.runMs.p95)}
          </small>
        )}
      </th>
      <CountCell
        status="pending"
        count={queuedOf(backlog)}
        filter={{ work, ...queuedFilter(backlog.waiting > 0) }}
      />
      <td class={oldestDueAt ? "figure" : "figure quiet"} data-label="Oldest">
        {ageOf(oldestDueAt, asOf)}
      </td>
      <td class="record-text record-causes">
        {causes.slice(0, SHOWN_CAUSES).map((cause, index) => (
          <Cause key={index} cause={cause} handlers={[handler]} work={work} />
        ))}
        {notes.length === 0 ? null : <small class="quiet">{notes.join(" ")}</small>}
        {main && (
          <span>
            <MainGroupNote main={main} />
          </span>
        )}
      </td>
      <td class="record-usage">
        <Limits handler={handler} />
        <OverrideBadge handler={handler} />
      </td>
      <CountCell
        status="waiting"
        count={backlog.waiting}
        filter={{ work }}
        isEstimate={isEstimate}
      />
      <CountCell
        status="running"
        count={runningOf(handler)}
        lost={handler.lost}
        filter={{ work }}
      />
      <CountCell status="failed" count={counts.failed} filter={{ work }} />
      <CountCell status="succeeded" count={counts.succeeded} filter={{ work }} />
      <td class="record-action">
        <PauseButton handler={handler} />
      </td>
    </tr>
  );
}
