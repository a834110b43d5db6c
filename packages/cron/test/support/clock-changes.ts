// Real zones change their clocks rarely, and a random expression seldom matches near a change.
// This generates the zone too, and aims the expression at the wall-clock times around its changes.
// Numbers are minutes since the epoch, except in the fields of `ClockChangeCase`.
import * as fc from "fast-check";
import {
  type CronExpression,
  type CronSchedule,
  parseCron,
  parseSchedule,
  type Zoned,
  type ZoneSource,
} from "../../src/index.ts";

const MINUTE = 60_000;
const DAY = 1440;
/** How far the definition is evaluated on both sides of the first change. */
const REACH = 12 * DAY;

export interface ClockChangeCase {
  readonly cron: CronExpression | CronSchedule;
  readonly options: Zoned;
  readonly window: { readonly after: number; readonly through: number };
  /** All occurrences in the window, computed from the generated values without a search. */
  readonly expected: readonly number[];
  /** Instants at and beside the changes and the occurrences near them. */
  readonly probes: readonly number[];
  /** How long an occurrence matches: a minute, or a second if the expression has that field. */
  readonly unitMs: number;
}

/** A time with one offset, from `from` up to but not including `until`. */
interface Segment {
  readonly from: number;
  readonly until: number;
  readonly offset: number;
}

const offsets = fc.oneof(
  fc.constantFrom(0, 1, 30, 60, 120, -60),
  fc.constantFrom(1 - DAY, DAY - 1),
  fc.integer({ min: 1 - DAY, max: DAY - 1 }),
);
const lengths = fc.oneof(
  fc.constantFrom(1, 30, 60, DAY, 2 * DAY),
  fc.integer({ min: 1, max: 3 * DAY }),
);

/** One to three changes of any size, which may follow each other closely. */
const segmentLists = fc
  .tuple(
    fc.integer({ min: -1e7, max: 4e7 }),
    offsets,
    fc.array(fc.tuple(offsets, lengths), { minLength: 1, maxLength: 3 }),
  )
  .map(([firstChange, firstOffset, later]) => {
    const segments: Segment[] = [{ from: -Infinity, until: firstChange, offset: firstOffset }];
    let from = firstChange;
    for (const [index, [offset, length]] of later.entries()) {
      const until = index === later.length - 1 ? Infinity : from + length;
      segments.push({ from, until, offset });
      from = until;
    }
    return segments;
  });

/** A wall-clock time, as an index into those at which segments begin or end, and a distance. */
const aims = fc.tuple(
  fc.nat(5),
  fc.oneof(
    fc.constantFrom(-1, 0, 1),
    fc.integer({ min: -90, max: 90 }),
    fc.integer({ min: -2 * DAY, max: 2 * DAY }),
  ),
);

const forms = fc.constantFrom(
  { dialect: undefined, hasStar: false } as const,
  { dialect: undefined, hasStar: true } as const,
  { dialect: "spring", hasStar: false } as const,
  { dialect: "quartz", hasStar: false } as const,
);

export const clockChangeCase: fc.Arbitrary<ClockChangeCase> = fc
  .record({
    segments: segmentLists,
    aimed: fc.array(aims, { minLength: 1, maxLength: 2 }),
    isDaily: fc.boolean(),
    form: forms,
    dialectSeconds: fc.subarray([0, 1, 30, 59], { minLength: 1, maxLength: 2 }),
    dst: fc.constantFrom("Once" as const, "Once" as const, "Literal" as const, undefined),
  })
  .map(({ segments, aimed, isDaily, form, dialectSeconds, dst }) => {
    const { dialect, hasStar } = form;
    const edges = segments
      .flatMap(({ from, until, offset }) => [from + offset, until + offset])
      .slice(1, -1);
    const targets = aimed.map(
      ([nth, by]) => new Date(((edges[nth % edges.length] as number) + by) * MINUTE),
    );
    const minutes = unique(targets.map((at) => at.getUTCMinutes()));
    const hours = unique([...targets.map((at) => at.getUTCHours()), ...(hasStar ? [0] : [])]);
    const days = isDaily ? undefined : unique(targets.map((at) => at.getUTCDate()));
    const seconds = dialect ? dialectSeconds : [0];
    const fields = `${minutes} ${hasStar ? "*/24," : ""}${hours} ${days ?? "*"} *`;

    const changes = segments.slice(1).map(({ from }) => from);
    const center = changes[0] as number;
    const window = { after: (center - REACH) * MINUTE - 1, through: (center + REACH) * MINUTE - 1 };
    const isOnce = !hasStar && dst !== "Literal";
    const matching = matchingLocals(center, days, hours, minutes).flatMap((local) =>
      isOnce ? occurrencesOnce(segments, local) : showings(segments, local),
    );
    const expected = unique(matching)
      .flatMap((minute) => seconds.map((second) => minute * MINUTE + second * 1000))
      .filter((at) => at > window.after && at <= window.through);

    const marks = [...changes, center - 5 * DAY, center + 10 * DAY].map((at) => at * MINUTE);
    const neighbours = marks.flatMap((mark) => [
      expected.findLast((at) => at < mark) ?? mark,
      expected.find((at) => at >= mark) ?? mark,
    ]);
    const probes = unique([...marks, ...neighbours]).flatMap((at) => [at - 1, at, at + 1]);
    return {
      cron: dialect
        ? parseSchedule(`${seconds} ${fields} ?`, { dialect })
        : parseCron(`${fields} *`),
      options: { timeZone: "Test/Zone", zones: sourceOf(segments), dst },
      window,
      expected,
      probes: probes.filter((at) => at > window.after && at <= window.through),
      unitMs: dialect ? 1000 : MINUTE,
    };
  });

/** The wall-clock minutes with these fields, on all days that can fall into the window. */
function matchingLocals(
  center: number,
  days: readonly number[] | undefined,
  hours: readonly number[],
  minutes: readonly number[],
): readonly number[] {
  const first = Math.floor((center - REACH) / DAY) - 2;
  return Array.from({ length: (2 * REACH) / DAY + 5 }, (_, index) => (first + index) * DAY)
    .filter((day) => days?.includes(new Date(day * MINUTE).getUTCDate()) ?? true)
    .flatMap((day) => hours.flatMap((hour) => minutes.map((minute) => day + hour * 60 + minute)));
}

/** The minutes at which the clock shows `local` (C8). */
function showings(segments: readonly Segment[], local: number): readonly number[] {
  return segments
    .filter(({ from, until, offset }) => from <= local - offset && local - offset < until)
    .map(({ offset }) => local - offset);
}

/** The first showing of `local`, or without one the end of each gap that skips it (C9). */
function occurrencesOnce(segments: readonly Segment[], local: number): readonly number[] {
  const shown = showings(segments, local);
  if (shown.length > 0) return shown.slice(0, 1);
  return segments.slice(1).flatMap(({ from, offset }, index) => {
    const before = segments[index] as Segment;
    return from + before.offset <= local && local < from + offset ? [from] : [];
  });
}

function sourceOf(segments: readonly Segment[]): ZoneSource & { readonly segments: unknown } {
  return {
    // A counterexample prints this field.
    segments,
    version: "generated",
    zoneNames: () => ["Test/Zone"],
    findZone: (name) => name,
    zoneOffsets: (_, window) =>
      segments
        .filter(
          ({ from, until }) => until * MINUTE > window.from && from * MINUTE <= window.through,
        )
        .map(({ from, offset }) => ({
          at: Math.max(from * MINUTE, window.from),
          offsetSeconds: offset * 60,
        })),
  };
}

const unique = (values: readonly number[]): readonly number[] =>
  [...new Set(values)].sort((a, b) => a - b);
