import type { Attention, Pause } from "@mesh/views";
import { useMemo, useState } from "preact/hooks";
import { useNow } from "../api/connection.ts";
import { type ListedSchedule, useContainers } from "../api/containers.ts";
import { useData } from "../api/data.ts";
import { foldUidOf } from "../api/folds.ts";
import { resume, suspend, suspendAll } from "../api/schedule-actions.ts";
import { idOf, labelOf } from "../api/schedule-names.ts";
import { useSchedules } from "../api/schedules.ts";
import { AllClear, AttentionList } from "../components/attention.tsx";
import { ActionButton, Loading } from "../components/kit.tsx";
import { Table } from "../components/schedule-table.tsx";
import { Legend } from "../components/timeline.tsx";
import { lastHour, type Span } from "../format/schedule-timing.ts";
import { DAY, HOUR, MINUTE } from "../format/times.ts";
import { BacklogBanner } from "../overview/backlog.tsx";

// What went wrong tonight, what comes next?

/** The previous evening, so that the whole night is visible the next day. */
const evening = (now: number): number => new Date(now).setHours(-6, 0, 0, 0);

const WINDOWS: Readonly<Record<string, (now: number) => Span>> = {
  "Last night and today": (now) => ({ from: evening(now), to: now + 6 * HOUR }),
  "The last hour": lastHour,
  "The last 7 days": (now) => ({ from: now - 7 * DAY, to: now + 6 * HOUR }),
  "The next 24 hours": (now) => ({ from: now - HOUR, to: now + DAY }),
};
const [FIRST = ""] = Object.keys(WINDOWS);

export function SchedulesView(props: {
  readonly pause?: Pause | undefined;
  readonly hasQueue: boolean;
  readonly hasNodes: boolean;
}) {
  const { pause, hasQueue, hasNodes } = props;
  const now = useNow();
  /** Nothing starts before this. */
  const pausedUntil = pause === undefined ? now : Date.parse(pause.until);
  const { all: schedules, isPartial } = useSchedules();
  const [text, setText] = useState("");
  const [window, setWindow] = useState(FIRST);
  const { value: attention } = useData<readonly Attention[]>("attention");
  const inTrouble = new Set(
    attention?.map(({ namespace, schedule, node, module, container }) =>
      container === undefined ? `${namespace}/${schedule}` : `${node}/${module}/${container}`,
    ),
  );
  const unlisted = new Set(
    attention?.flatMap(({ namespace, scheduleName: name = "", hasUnlistedKeys }) =>
      hasUnlistedKeys ? [foldUidOf({ namespace, name })] : [],
    ),
  );
  const trouble = {
    has: (row: ListedSchedule) => inTrouble.has(troubleKeyOf(row)),
    isExact: (foldUid: string) => !unlisted.has(foldUid),
  };
  const minute = now - (now % MINUTE);
  const span = WINDOWS[window]?.(minute) ?? { from: minute - DAY, to: minute };
  const containers = useContainers(span, hasNodes);
  const all = useMemo(
    () => schedules && containers && [...schedules, ...containers],
    [schedules, containers],
  );
  const pausable = useMemo(
    () => find(schedules ?? [], text, inTrouble),
    [schedules, text, attention],
  );
  const shown = [...pausable, ...find(containers ?? [], text, inTrouble)];
  const active = pausable.filter(({ spec }) => !spec.suspended);
  const isPaused = pausable.length > 0 && active.length === 0;
  return (
    <>
      {hasQueue ? <BacklogBanner /> : null}
      {all && <AttentionList attention={attention} all={all} now={now} hasQueue={hasQueue} />}
      {all && attention?.length === 0 && <AllClear all={all} now={now} />}
      <div class="row tools">
        <h2>Schedules</h2>
        <label class="push">
          <span class="hidden">Search schedules</span>
          <input
            type="search"
            placeholder="Name, key, paused or trouble"
            value={text}
            onInput={(event) => setText(event.currentTarget.value)}
          />
        </label>
        <label>
          <span class="hidden">Time range</span>
          <select value={window} onChange={(event) => setWindow(event.currentTarget.value)}>
            {Object.keys(WINDOWS).map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        {text === "" && !isPaused && pause === undefined ? (
          <ActionButton action={suspendAll} />
        ) : null}
        {(text === "" && !isPaused) || pausable.length === 0 ? null : (
          <ActionButton action={isPaused ? resume(pausable) : suspend(active)}>
            {isPaused ? "Resume" : "Pause"} these
          </ActionButton>
        )}
      </div>
      {all === undefined ? (
        <Loading />
      ) : (
        <Table
          rows={shown}
          total={all.length}
          isPartial={isPartial}
          search={text}
          trouble={trouble}
          span={span}
          now={now}
          pausedUntil={pausedUntil}
        />
      )}
      <Legend hasQueue={hasQueue} />
    </>
  );
}

const troubleKeyOf = (row: ListedSchedule): string =>
  row.container ? row.uid : `${row.namespace}/${idOf(row)}`;

function find<Row extends ListedSchedule>(
  all: readonly Row[],
  text: string,
  inTrouble: ReadonlySet<string>,
): readonly Row[] {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  return all.filter((row) =>
    words.every((word) => {
      if (word === "paused") return row.spec.suspended === true;
      if (word === "trouble") return inTrouble.has(troubleKeyOf(row));
      return `${row.container?.node ?? row.namespace}/${labelOf(row)}`.toLowerCase().includes(word);
    }),
  );
}
