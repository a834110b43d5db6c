import type { Attention, Pause, ScheduleRow } from "@mesh/views";
import { useMemo, useState } from "preact/hooks";
import { resume, suspend, suspendAll } from "../api/actions.ts";
import { useData, useNow } from "../api/connection.ts";
import { idOf, labelOf } from "../api/schedule-names.ts";
import { useSchedules } from "../api/schedules.ts";
import { AttentionList } from "../components/attention.tsx";
import { ActionButton, ErrorMessage } from "../components/kit.tsx";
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
}) {
  const { pause, hasQueue } = props;
  const now = useNow();
  /** Nothing starts before this. */
  const pausedUntil = pause === undefined ? now : Date.parse(pause.until);
  const { all, error } = useSchedules();
  const [text, setText] = useState("");
  const [window, setWindow] = useState(FIRST);
  const { value: attention } = useData<readonly Attention[]>("attention");
  const inTrouble = new Set(
    attention?.map(({ namespace, schedule }) => `${namespace}/${schedule}`),
  );
  const shown = useMemo(() => find(all ?? [], text, inTrouble), [all, text, attention]);
  const minute = now - (now % MINUTE);
  const span = WINDOWS[window]?.(minute) ?? { from: minute - DAY, to: minute };
  const active = shown.filter(({ spec }) => !spec.suspended);
  const isPaused = shown.length > 0 && active.length === 0;
  return (
    <>
      {hasQueue ? <BacklogBanner /> : null}
      <AttentionList attention={attention} all={all} now={now} hasQueue={hasQueue} />
      <ErrorMessage error={error} />
      <div class="row tools">
        <h2>Schedules</h2>
        <label class="push">
          <span class="hidden">Search schedules</span>
          <input
            type="search"
            placeholder="Name, paused or trouble"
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
        {(text === "" && !isPaused) || shown.length === 0 ? null : (
          <ActionButton action={isPaused ? resume(shown) : suspend(active)}>
            {isPaused ? "Resume" : "Pause"} these
          </ActionButton>
        )}
      </div>
      {all === undefined ? (
        <p class="card quiet">Loading schedules…</p>
      ) : (
        <Table rows={shown} total={all.length} span={span} now={now} pausedUntil={pausedUntil} />
      )}
      <Legend />
    </>
  );
}

function find(all: readonly ScheduleRow[], text: string, inTrouble: ReadonlySet<string>) {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  return all.filter((row) =>
    words.every((word) => {
      const key = `${row.namespace}/${idOf(row)}`;
      if (word === "paused") return row.spec.suspended === true;
      if (word === "trouble") return inTrouble.has(key);
      return `${row.namespace}/${labelOf(row)}`.toLowerCase().includes(word);
    }),
  );
}
