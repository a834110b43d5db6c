import { formatDuration, type Mark, type Strips } from "@mesh/views";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { useData } from "../api/connection.ts";
import type { ListedSchedule } from "../api/containers.ts";
import { idOf, labelOf } from "../api/schedule-names.ts";
import {
  describedZone,
  needsSeconds,
  type Span,
  TIMELINE_STEPS,
  timingOf,
} from "../format/schedule-timing.ts";
import { fromNow, occurrenceTime, SECOND, viewerZone } from "../format/times.ts";
import { to } from "./kit.tsx";
import { Ticks } from "./ticks.tsx";
import { Strip } from "./timeline.tsx";

const MIN_ROW_PX = 52;

/** Only what can be seen is drawn and asked for, however many there are. */
export function Table(props: {
  readonly rows: readonly ListedSchedule[];
  readonly total: number;
  readonly span: Span;
  readonly now: number;
  readonly pausedUntil: number;
}) {
  const { rows, total, span, now, pausedUntil } = props;
  const { list, range, offsets } = useVirtualRows(
    rows.map(({ uid }) => uid),
    MIN_ROW_PX,
  );
  const visible = rows.slice(range.from, range.to);
  const uids = visible.flatMap(({ uid, container }) => (container ? [] : [uid]));
  const query = new URLSearchParams({
    uid: uids.join(","),
    from: new Date(span.from).toISOString(),
    to: new Date(span.to).toISOString(),
    steps: String(TIMELINE_STEPS),
  });
  const { value: strips } = useData<Strips>(uids.length === 0 ? undefined : `strips?${query}`);
  const last = useRef<Strips>({});
  if (strips !== undefined) last.current = strips;
  const paused = rows.filter(({ spec }) => spec.suspended).length;
  const found = rows.length === total ? `${total}` : `${rows.length} of ${total}`;
  return (
    <div class="table card">
      <div class="axis">
        <span>
          {found} {total === 1 ? "schedule" : "schedules"}
          {paused === 0 ? "" : `, ${paused} paused`}
        </span>
        <Ticks span={span} />
        <span class="next">next</span>
      </div>
      <ul ref={list} style={{ height: `${offsets.at(-1)}px` }}>
        {visible.map((row, i) => (
          <Row
            key={row.uid}
            row={row}
            place={{ index: range.from + i, count: rows.length, top: offsets[range.from + i] ?? 0 }}
            marks={row.container?.marks ?? last.current[row.uid] ?? []}
            span={span}
            now={now}
            pausedUntil={row.container ? now : pausedUntil}
          />
        ))}
      </ul>
    </div>
  );
}

function Row({
  row,
  place,
  marks,
  span,
  now,
  pausedUntil,
}: {
  readonly row: ListedSchedule;
  readonly place: { readonly index: number; readonly count: number; readonly top: number };
  readonly marks: readonly Mark[];
  readonly span: Span;
  readonly now: number;
  readonly pausedUntil: number;
}) {
  const { namespace, spec, problem, waitsForRun, container } = row;
  const name = labelOf(row);
  const timing = timingOf(row, now);
  const { next, hasEnded } = timing;
  const coming = useMemo(
    () => timing.marks(span, Math.max(now, pausedUntil - 1)),
    [row, span.from, span.to, now, pausedUntil],
  );
  const hasSeconds = needsSeconds(spec);
  const isScheduled = next !== undefined && next >= pausedUntil;
  const idle = spec.suspended ? "resume to see" : next ? "all are paused" : "no further runs";
  const isRunning = marks.some(({ kind }) => kind === "running");
  const timezone = describedZone(spec) ?? viewerZone;
  const zone = timezone === viewerZone ? "" : ` ·\u00a0${timezone.replaceAll("_", " ")}`;
  return (
    <li
      class="schedule"
      aria-setsize={place.count}
      aria-posinset={place.index + 1}
      style={{ top: `${place.top}px` }}
    >
      <div class="name">
        <a href={container ? to.nodes : to.schedule(namespace, idOf(row))}>
          {container || namespace === "default" ? "" : <span class="quiet">{namespace}/</span>}
          <strong>{name}</strong>
        </a>
        {container ? <span class="pill">on {container.node}</span> : null}
        {spec.suspended ? <span class="pill">paused</span> : null}
        {problem === undefined ? null : <span class="pill failed">problem</span>}
        {hasEnded ? <span class="pill">ended</span> : null}
        <small>
          {timing.words()}
          {zone}
        </small>
      </div>
      <Strip
        span={span}
        now={now}
        namespace={namespace}
        label={name}
        hasSeconds={hasSeconds}
        marks={[...marks, ...coming]}
      />
      <div class="next numbers">
        {isScheduled ? occurrenceTime(next, now, hasSeconds) : "–"}
        <small>
          {isRunning ? "running" : isScheduled ? fromNow(next, now) : idle}
          {waitsForRun ? ", waiting for a run" : ""}
        </small>
        {isScheduled && spec.spreadSeconds ? (
          <small>+ up to {formatDuration(spec.spreadSeconds * SECOND)}</small>
        ) : null}
      </div>
    </li>
  );
}

/** Rows rendered above and below the viewport, so that scrolling shows no gap. */
const OVERSCAN = 6;

/**
 * The range of a long list's rows that is in view, and the offset of each row and of the list's
 * end. A row counts as `estimatePx` high until it has been rendered as a child of `list`.
 */
export function useVirtualRows(keys: readonly string[], estimatePx: number) {
  const list = useRef<HTMLUListElement>(null);
  const heights = useRef(new Map<string, number>()).current;
  const [range, setRange] = useState({ from: 0, to: 40 });
  const offsets = [0];
  for (const key of keys) offsets.push((offsets.at(-1) ?? 0) + (heights.get(key) ?? estimatePx));

  const update = useRef((): void => undefined);
  update.current = () => {
    if (list.current === null) return;
    let isResized = false;
    for (const [index, row] of [...list.current.children].entries()) {
      const key = keys[range.from + index] as string;
      const { offsetHeight } = row as HTMLElement;
      isResized ||= offsetHeight !== (heights.get(key) ?? estimatePx);
      heights.set(key, offsetHeight);
    }
    const top = -list.current.getBoundingClientRect().top;
    const rowAt = (y: number): number => offsets.findLastIndex((offset) => offset <= y);
    const from = Math.max(0, rowAt(top) - OVERSCAN);
    const to = rowAt(top + innerHeight) + 1 + OVERSCAN;
    if (isResized || from !== range.from || to !== range.to) setRange({ from, to });
  };
  useLayoutEffect(() => update.current());
  useEffect(() => {
    const listener = (): void => update.current();
    addEventListener("scroll", listener, { passive: true });
    addEventListener("resize", listener);
    return () => {
      removeEventListener("scroll", listener);
      removeEventListener("resize", listener);
    };
  }, []);
  return { list, range, offsets };
}
