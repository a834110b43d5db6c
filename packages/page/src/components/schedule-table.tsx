import type { Mark, ScheduleRow, Strips } from "@mesh/views";
import { useEffect, useRef, useState } from "preact/hooks";
import { useData } from "../api/connection.ts";
import { idOf, labelOf } from "../api/schedule-names.ts";
import { timingOf } from "../api/schedules.ts";
import { clock, DAY, fromNow, HOUR, MINUTE, moment, viewerZone } from "../times.ts";
import { to } from "./kit.tsx";
import { type Span, Strip } from "./timeline.tsx";

const ROW = 52;
/** Rows above and below what can be seen, so that scrolling shows no gap. */
const SPARE = 6;

/** Only what can be seen is drawn and asked for, however many there are. */
export function Table(props: {
  readonly rows: readonly ScheduleRow[];
  readonly total: number;
  readonly span: Span;
  readonly now: number;
  readonly heldUntil: number;
}) {
  const { rows, total, span, now, heldUntil } = props;
  const list = useRef<HTMLUListElement>(null);
  const [seen, setSeen] = useState({ from: 0, to: 40 });
  useEffect(() => {
    const look = (): void => {
      const top = -(list.current?.getBoundingClientRect().top ?? 0);
      const from = Math.max(0, Math.floor(top / ROW) - SPARE);
      const end = Math.max(0, Math.ceil((top + innerHeight) / ROW) + SPARE);
      setSeen((old) => (old.from === from && old.to === end ? old : { from, to: end }));
    };
    look();
    addEventListener("scroll", look, { passive: true });
    addEventListener("resize", look);
    return () => {
      removeEventListener("scroll", look);
      removeEventListener("resize", look);
    };
  }, [rows.length]);
  const visible = rows.slice(seen.from, seen.to);
  const query = new URLSearchParams({
    uid: visible.map(({ uid }) => uid).join(","),
    from: new Date(span.from).toISOString(),
    to: new Date(span.to).toISOString(),
    steps: "240",
  });
  const { value: strips } = useData<Strips>(visible.length === 0 ? undefined : `strips?${query}`);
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
      <ul ref={list} style={{ height: `${rows.length * ROW}px` }}>
        {visible.map((row, i) => (
          <Row
            key={row.uid}
            row={row}
            place={{ index: seen.from + i, count: rows.length }}
            marks={last.current[row.uid] ?? []}
            span={span}
            now={now}
            heldUntil={heldUntil}
          />
        ))}
      </ul>
    </div>
  );
}

export function Ticks({ span }: { readonly span: Span }) {
  const every = span.to - span.from > 2 * DAY ? DAY : 3 * HOUR;
  const ticks: number[] = [];
  const offset = new Date(span.from).getTimezoneOffset() * MINUTE;
  const local = span.from - offset;
  for (let at = local - (local % every) + every + offset; at < span.to; at += every) ticks.push(at);
  return (
    <div class="ticks" aria-hidden="true">
      {ticks.map((at) => (
        <span key={at} style={{ left: `${(100 * (at - span.from)) / (span.to - span.from)}%` }}>
          {every === DAY
            ? new Date(at).toLocaleDateString("en-GB", { weekday: "short" })
            : clock(at)}
        </span>
      ))}
    </div>
  );
}

function Row({
  row,
  place,
  marks,
  span,
  now,
  heldUntil,
}: {
  readonly row: ScheduleRow;
  readonly place: { readonly index: number; readonly count: number };
  readonly marks: readonly Mark[];
  readonly span: Span;
  readonly now: number;
  readonly heldUntil: number;
}) {
  const { namespace, spec, problem, waitsForRun } = row;
  const name = labelOf(row);
  const { words, next, soon } = timingOf(row, now);
  const coming = soon(span.to).filter(({ firstAt }) => firstAt >= heldUntil);
  const isRunning = marks.some(({ kind }) => kind === "running");
  const { timezone = "UTC" } = spec;
  const zone = timezone === viewerZone ? "" : ` · ${timezone.replaceAll("_", " ")}`;
  return (
    <li
      class="schedule"
      aria-setsize={place.count}
      aria-posinset={place.index + 1}
      style={{ top: `${place.index * ROW}px` }}
    >
      <div class="name">
        <a href={to.schedule(namespace, idOf(row))}>
          {namespace === "default" ? "" : <span class="quiet">{namespace}/</span>}
          <strong>{name}</strong>
        </a>
        {spec.suspended ? <span class="pill">paused</span> : null}
        {problem === undefined ? null : <span class="pill failed">problem</span>}
        <small title={words}>
          {words}
          {zone}
        </small>
      </div>
      <Strip
        span={span}
        now={now}
        namespace={namespace}
        label={name}
        marks={[...marks, ...coming]}
      />
      <div class="next numbers">
        {next === undefined || next < heldUntil ? "–" : moment(next, now)}
        <small>
          {isRunning ? "running" : nextText(next, now, heldUntil)}
          {waitsForRun ? ", waiting for a run" : ""}
        </small>
      </div>
    </li>
  );
}

function nextText(next: number | undefined, now: number, heldUntil: number): string {
  if (next === undefined) return "resume to see";
  return next < heldUntil ? "all are paused" : fromNow(next, now);
}
