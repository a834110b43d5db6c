import { readFileSync, writeFileSync } from "node:fs";
import { SECTIONS } from "../features/catalog.ts";
import {
  type Feature,
  PEER_TITLES,
  PEER_VERSIONS,
  peersOf,
  type Section,
  SLOTS,
  type System,
} from "../features/feature.ts";
import type { Usage } from "../features/trial.ts";
import { formatNumber, median, table, updatePage } from "./tables.ts";

/** The samples of one row, system and size, or why it has none. */
export type Outcome = readonly Usage[] | "timed out" | "failed";

/** Returns the outcome at the usual size for a `factor` of 1, and at ten times that for 10. */
export type Results = (feature: string, system: System, factor: number) => Outcome | undefined;

const PAGE = new URL("../../../../docs/reference/benchmarks/features.md", import.meta.url);

const INTRODUCTION = `# The scheduler's features

Each feature is timed at a usual size N and at ten times that, beside the fastest measured peer that has it.
A cell such as 7.12 → 3.17 has the figure at N, and then that at ten times N.
To repeat the measurements, install PostgreSQL and Redis, and run these commands in the repository's root:

\`\`\`sh
npm run bench:features -- --write      # everything, and rewrite this page
npm run bench:features -- send steps   # print one row and one section
npm run bench:features -- --help       # the options, and the names of the rows
\`\`\`

| column | meaning |
| --- | --- |
| PostgreSQL, SQLite | Mesh's milliseconds per unit; a time that grows with N shows work that is not linear |
| round trips, kB read | per unit on PostgreSQL, counted on the sockets of the worker and the caller, including background work; pipelined statements count once |
| plain waits | the time on PostgreSQL, divided by that of \`plain-wait\`, or of \`plain-wait-remote\` if the caller is in another process |
| fastest peer | the one that is fastest at ten times N: its milliseconds per unit, and its round trips if it uses PostgreSQL |
| ratio | Mesh's time on PostgreSQL, divided by the peer's; below 1, Mesh is faster |

A figure is the median of interleaved runs, each on new storage, and each run checks its result.
Runs are short, so ignore small differences.
A run includes the first use of its connections and statements, so the smaller size often takes longer per unit.
Every worker has ${SLOTS} slots, and Mesh has its default options otherwise.
The peers are BullMQ ${PEER_VERSIONS.bullmq} on Redis, and pg-boss ${PEER_VERSIONS["pg-boss"]}, graphile-worker ${PEER_VERSIONS["graphile-worker"]} and DBOS ${PEER_VERSIONS["@dbos-inc/dbos-sdk"]} on PostgreSQL.
SQLite syncs every commit and Redis does not; PostgreSQL does so only with \`--fsync\`.
The rows are defined in \`apps/lab/bench/rows\`, and the peers' settings in \`apps/lab/bench/systems\`.`;

const HEADER = [
  "feature",
  "N",
  "PostgreSQL",
  "round trips",
  "kB read",
  "plain waits",
  "SQLite",
  "fastest peer",
  "ratio",
];

/** Returns a section as Markdown, without the columns that none of its rows fills. */
export function renderSection(
  { heading, note, features }: Section,
  results: Results,
  sizeOf: (feature: Feature, factor: number) => number,
): string {
  const rows = features.map((feature) => [
    `\`${feature.name}\`: ${feature.unit}`,
    formatNumber(sizeOf(feature, 1)),
    ...cellsOf(feature, results),
  ]);
  const isFilled = (_: string, column: number): boolean => rows.some((row) => row[column] !== "–");
  const filled = rows.map((row) => row.filter(isFilled));
  return [heading, note, table(HEADER.filter(isFilled), filled)].join("\n\n");
}

/** Replaces the page's section that has the heading of `text`. */
export function publish(text: string): void {
  const layout = { introduction: INTRODUCTION, headings: SECTIONS.map(({ heading }) => heading) };
  writeFileSync(PAGE, updatePage(readFileSync(PAGE, "utf8"), text, layout));
}

function cellsOf(feature: Feature, results: Results): readonly string[] {
  const of = (system: System, factor: number) => results(feature.name, system, factor);
  const time = (system: System): string =>
    atBothSizes((factor) => {
      const outcome = of(system, factor);
      return typeof outcome === "string" ? outcome : format(figureOf(outcome));
    });
  const usage = (system: System, field: keyof Usage): string =>
    atBothSizes((factor) => format(figureOf(of(system, factor), field)));
  const ratioTo = (other: (factor: number) => Outcome | undefined): string =>
    atBothSizes((factor) => format(figureOf(of("postgres", factor)) / figureOf(other(factor))));
  const yardstick = feature.yardstick ? results(feature.yardstick, "postgres", 10) : undefined;
  const rank = (system: System): number => figureOf(of(system, 10)) || Infinity;
  const [peer] = peersOf(feature)
    .filter((system) => of(system, 1))
    .toSorted((a, b) => rank(a) - rank(b));
  const peerFigures = peer ? [time(peer), usage(peer, "roundTrips")] : [];
  return [
    of("memory", 1) ? `${time("memory")} in memory` : time("postgres"),
    usage("postgres", "roundTrips"),
    usage("postgres", "kilobytes"),
    ratioTo(() => yardstick),
    time("sqlite"),
    peer ? `${PEER_TITLES[peer]}: ${peerFigures.filter((cell) => cell !== "–").join("; ")}` : "–",
    ratioTo((factor) => peer && of(peer, factor)),
  ];
}

/** Returns the cell with the figures at the usual size and at ten times that, or a dash for none. */
function atBothSizes(figureAt: (factor: number) => string): string {
  const figures = [1, 10].map(figureAt);
  return figures.every((figure) => figure === "–") ? "–" : figures.join(" → ");
}

/** Returns the median, or NaN without samples. */
function figureOf(outcome: Outcome | undefined, field: keyof Usage = "ms"): number {
  return typeof outcome === "object" ? median(outcome, field) : Number.NaN;
}

function format(value: number): string {
  if (!value) return "–";
  return Math.abs(value) < 100
    ? String(Number(value.toPrecision(value < 1 ? 2 : 3)))
    : formatNumber(value);
}
