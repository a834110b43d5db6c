import type { Span } from "../format/schedule-timing.ts";
import { clock, DAY, HOUR, MINUTE } from "../format/times.ts";

/** The labels of a time axis, at round local times. */
export function Ticks({ span }: { readonly span: Span }) {
  const length = span.to - span.from;
  const stepMs = length > 2 * DAY ? DAY : length > 2 * HOUR ? 3 * HOUR : 10 * MINUTE;
  const ticks: number[] = [];
  // The offset is read at each tick, because the clocks can change within the span.
  const probeMs = Math.min(stepMs / 2, 15 * MINUTE);
  for (let at = span.from - (span.from % probeMs) + probeMs; at < span.to; at += probeMs) {
    if ((at - new Date(at).getTimezoneOffset() * MINUTE) % stepMs === 0) ticks.push(at);
  }
  return (
    <div class="ticks" aria-hidden="true">
      {ticks.map((at) => (
        <span key={at} style={{ left: `${(100 * (at - span.from)) / length}%` }}>
          {stepMs === DAY
            ? new Date(at).toLocaleDateString("en-GB", { weekday: "short" })
            : clock(at)}
        </span>
      ))}
    </div>
  );
}
