import type { GroupName, HandlerOverview, HandlerPause } from "@mesh/views";
import type { Action } from "../api/actions.ts";
import { post } from "../api/connection.ts";
import { segmentOf } from "../api/links.ts";
import { ActionButton } from "../components/kit.tsx";
import { useNow } from "../components/now.ts";
import { useSteadyRows } from "../components/steady.ts";
import { moment } from "../format/times.ts";
import { findTypedGroup, GROUP_FIELDS, groupFilter, groupKey, groupLabel } from "./groups.ts";
import { isShared, queueLabel, queueScope } from "./queues.ts";

/** The pause of one group, or without `group` that of the whole queue. */
export const pauseOf = (handler: HandlerOverview, group?: GroupName): HandlerPause | undefined =>
  handler.pauses.find((pause) => groupKey(pause.group) === groupKey(group));

/** Pauses or resumes a handler's queue, or one of its groups. */
export function PauseButton(props: {
  readonly handler: HandlerOverview;
  readonly group?: GroupName | undefined;
}) {
  const { handler, group } = props;
  const isPaused = pauseOf(handler, group) !== undefined;
  return (
    <ActionButton action={isPaused ? resume(handler, group) : pause(handler, group)}>
      {isPaused ? "Resume" : "Pause"}
      {group === undefined && isShared(handler) ? (
        <>
          {" queue"}
          <span class="hidden"> {handler.queue.name}</span>
        </>
      ) : (
        <span class="hidden"> {subjectOf(handler, group)}</span>
      )}
    </ActionButton>
  );
}

/** Every pause of a handler, including those of groups that have no Jobs. */
export function PauseList({ handler }: { readonly handler: HandlerOverview }) {
  const now = useNow();
  const whole = isShared(handler) ? `The ${queueLabel(handler)}` : "This handler";
  const scopeOf = (group?: GroupName) => (group ? `Group ${groupLabel(group)}` : whole);
  const { rows, listeners } = useSteadyRows(handler.pauses, ({ group }) => groupKey(group));
  if (rows.length === 0) return null;
  return (
    <ul class="card caution pauses" aria-label="Pauses" {...listeners}>
      {rows.map(({ group, until, reason }) => (
        <li key={groupKey(group)}>
          {pauseOf(handler, group) ? (
            <span>
              <strong>{scopeOf(group)} is paused</strong> until{" "}
              {until === undefined ? "resumed" : moment(Date.parse(until), now)}
              {reason ? `: ${reason}` : ""}
            </span>
          ) : (
            <span>{scopeOf(group)} is no longer paused.</span>
          )}
          <PauseButton handler={handler} group={group} />
        </li>
      ))}
    </ul>
  );
}

/** For a group that is not among the busiest. */
export const pauseGroupByName = (handler: HandlerOverview): Action => ({
  name: "Pause a group",
  will: `No Job of this group starts in ${queueLabel(handler)} ${PAUSE_EFFECT}`,
  scope: queueScope(handler),
  fields: [...GROUP_FIELDS, ...PAUSE_FIELDS],
  async run(form) {
    const { group, label } = await findTypedGroup(handler, form);
    await sendPause(handler, group, form);
    return `Paused group ${label}.`;
  },
});

const PAUSE_EFFECT = "until then, or until resumed. Running Jobs finish, and new ones are queued.";

const PAUSE_FIELDS = [
  { name: "until", label: "Until (optional)", type: "datetime-local" },
  { name: "reason", label: "Reason (optional)", type: "text" },
] as const;

const subjectOf = (handler: HandlerOverview, group: GroupName | undefined): string =>
  group === undefined ? queueLabel(handler) : `group ${groupLabel(group)}`;

function pause(handler: HandlerOverview, group: GroupName | undefined): Action {
  const label = queueLabel(handler);
  const jobs = group ? `this group starts in ${label}` : `${label} starts`;
  return {
    name: `Pause ${subjectOf(handler, group)}`,
    will: `No Job of ${jobs} ${PAUSE_EFFECT}`,
    scope: queueScope(handler),
    fields: PAUSE_FIELDS,
    async run(form) {
      await sendPause(handler, group, form);
      return `Paused ${subjectOf(handler, group)}.`;
    },
  };
}

async function sendPause(
  handler: HandlerOverview,
  group: GroupName | undefined,
  { until, reason }: Readonly<Record<string, string>>,
): Promise<void> {
  const query = new URLSearchParams({
    ...groupFilter(group),
    ...(until && { until: new Date(until).toISOString() }),
    ...(reason && { reason }),
  });
  await post(`work/${segmentOf(handler.work)}/pause?${query}`);
}

function resume(handler: HandlerOverview, group: GroupName | undefined): Action {
  const { work, pauses } = handler;
  const condition =
    group === undefined
      ? pauses.length > 1 && ", except those of paused groups"
      : pauseOf(handler) && ` once ${queueLabel(handler)} is resumed too`;
  return {
    name: `Resume ${subjectOf(handler, group)}`,
    will: `Its queued Jobs start again${condition || ""}.`,
    scope: queueScope(handler),
    async run() {
      const query = new URLSearchParams(groupFilter(group));
      await post(`work/${segmentOf(work)}/resume?${query}`);
      return `Resumed ${subjectOf(handler, group)}.`;
    },
  };
}
