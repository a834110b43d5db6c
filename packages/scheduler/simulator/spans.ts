import type { Span } from "./journal.ts";

// Arithmetic on spans of the timeline.

export const overlap = (a: Span, b: Span): boolean => a.from < b.to && a.to > b.from;

/** For each start, the next `ms` milliseconds. */
export const windowsOf = (starts: readonly Span[], ms: number): readonly Span[] =>
  starts.map(({ from }) => ({ from, to: from + ms }));

/** When at least `limit` of the spans overlap. */
export function atLimit(spans: readonly Span[], limit = Infinity): readonly Span[] {
  const starts = spans.map(({ from }) => from).sort((a, b) => a - b);
  const ends = spans.map(({ to }) => to).sort((a, b) => a - b);
  // From start number n + limit, the limit is reached until end number n + 1.
  return starts
    .slice(limit - 1)
    .map((from, i) => ({ from, to: ends[i] as number }))
    .filter(({ from, to }) => from <= to);
}

/** The parts of `whole` that no span covers, and that are longer than `minMs`. */
export function* gapsIn(whole: Span, spans: readonly Span[], minMs: number): Iterable<Span> {
  const within = spans.filter((span) => overlap(span, whole)).sort((a, b) => a.from - b.from);
  let { from } = whole;
  for (const span of [...within, { from: whole.to, to: whole.to }]) {
    if (span.from - from > minMs) yield { from, to: span.from };
    from = Math.max(from, span.to);
  }
}
