import type { HandlerOverview } from "@mesh/views";
import { to } from "../api/links.ts";
import { ActionButton, Empty, PausedNote } from "../components/kit.tsx";
import { useSteadyRows } from "../components/steady.ts";
import { queuedFilter } from "./cause-lists.ts";
import { CountCell, queuedOf } from "./counts.tsx";
import { groupFilter, groupKey, groupLabel } from "./groups.ts";
import { PauseButton, pauseGroupByName, pauseOf } from "./pauses.tsx";
import { describeOwnLimits } from "./queues.ts";

/** The groups with the most queued and running Jobs of a handler. */
export function GroupTable({ handler }: { readonly handler: HandlerOverview }) {
  const { work, groups } = handler;
  const { isEstimate } = handler.backlog;
  const steady = useSteadyRows(groups, ({ group }) => groupKey(group));
  const rows = steady.rows.map((load) => {
    const { group, waiting, running, ownLimits } = load;
    const filter = { work, ...groupFilter(group) };
    return (
      <tr key={groupKey(group)}>
        <th scope="row">
          <a href={to.jobList(filter)}>{groupLabel(group)}</a>{" "}
          {pauseOf(handler, group) ? <span class="pill paused">paused</span> : null}
          {ownLimits && (
            <small class="quiet">Own limit: {describeOwnLimits(ownLimits, handler)}</small>
          )}
        </th>
        <CountCell
          status="pending"
          count={queuedOf(load)}
          filter={{ ...filter, ...queuedFilter(waiting > 0) }}
          isEstimate={isEstimate}
        />
        <CountCell status="waiting" count={waiting} filter={filter} isEstimate={isEstimate} />
        <CountCell status="running" count={running} filter={filter} />
        <td class="record-action">
          <PauseButton handler={handler} group={group} />
        </td>
      </tr>
    );
  });
  return (
    <section aria-label="Busiest groups">
      <div class="row tools">
        <h2>Busiest groups</h2>
        <span class="push">
          <ActionButton kind="plain" action={pauseGroupByName(handler)} />
        </span>
      </div>
      {rows.length === 0 ? (
        <Empty>No group has queued or running Jobs.</Empty>
      ) : (
        <div class="card records" {...steady.listeners}>
          <PausedNote isBehind={steady.isBehind} />
          <table>
            <thead>
              <tr>
                <th>Group</th>
                <th class="figure">Queued</th>
                <th class="figure">Waiting</th>
                <th class="figure">Running</th>
                <th>
                  <span class="hidden">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>{rows}</tbody>
          </table>
        </div>
      )}
    </section>
  );
}
