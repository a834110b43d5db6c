import { withStorage } from "../base/storage.ts";
import { formatNumber, summary, table } from "../base/tables.ts";
import { type Bench, type Case, interleave, measureWork, type Section } from "../driver/measure.ts";
import { libraryNamed } from "../libraries/catalog.ts";
import { BULK_SIZE, CALLERS } from "../libraries/load.ts";
import type { Work } from "../tasks/task.ts";

interface Row {
  readonly name: string;
  readonly title: string;
  readonly work: Omit<Work, "jobs">;
  readonly field?: string;
}

const LIBRARIES = ["mesh", "graphile-worker", "pg-boss", "bullmq-postgres", "bullmq"];
const SQLITE_LIBRARIES = ["mesh-sqlite", "plainjob"];
const CUTOFF_SECONDS = 3;

/** Rows with the same `work` object share their runs. */
const DRAIN: Row["work"] = { concurrency: 200 };

const ROWS: readonly Row[] = [
  { name: "together", title: "enqueue and run", work: { ...DRAIN, producer: "same process" } },
  {
    name: "split",
    title: "the same, separate processes",
    work: { ...DRAIN, producer: "other process" },
  },
  { name: "drain", title: "drain", work: DRAIN },
  { name: "drain-10", title: "drain, 10 slots", work: { concurrency: 10 } },
  {
    name: "groups",
    title: "drain, 1 000 tenants",
    work: { ...DRAIN, groups: { count: 1000, limit: 1 } },
  },
  { name: "bulk", title: "bulk enqueue", work: DRAIN, field: "bulkPerSecond" },
];

const SQLITE_ROWS = ROWS.filter(({ name }) => ["together", "drain", "bulk"].includes(name)).map(
  (row) => ({ ...row, name: `sqlite-${row.name}` }),
);

export const empty: Section = {
  name: "empty",
  headings: ["### Empty Jobs"],
  workloads: ROWS.map(({ name }) => name),
  libraries: LIBRARIES,
  async run(bench) {
    const figures = await compare(bench, ROWS, CUTOFF_SECONDS);
    return [
      `Handlers that do nothing show the cost of the queue itself.`,
      `One worker with ${DRAIN.concurrency} slots runs them against a local database, until every completion is stored.`,
      `Jobs have 200-byte inputs, and come singly from ${CALLERS} callers or in bulk calls of ${formatNumber(BULK_SIZE)}.`,
      "",
      figures,
      ...(figures.includes("†")
        ? [
            "",
            `† Stopped after ${CUTOFF_SECONDS} s with under a quarter done, so startup weighs more.`,
          ]
        : []),
    ];
  },
};

export const sqlite: Section = {
  name: "sqlite",
  headings: ["### Empty Jobs on SQLite"],
  workloads: SQLITE_ROWS.map(({ name }) => name),
  libraries: SQLITE_LIBRARIES,
  async run(bench) {
    // plainjob's producer starves its worker, so a cutoff would count almost none of the work done.
    return [await compare(bench, SQLITE_ROWS)];
  },
};

/** Measures the selected rows and returns their table. */
async function compare(bench: Bench, all: readonly Row[], cutoffSeconds?: number): Promise<string> {
  const { libraries } = bench;
  const rows = all.filter(({ name }) => bench.workloads.includes(name));
  const sourceOf = (row: Row): Row => rows.find(({ work }) => work === row.work) ?? row;
  const caseOf = ({ name, work }: Row, library: string): Case => ({
    name: `${name} ${library}`,
    measure: () =>
      withStorage(bench, libraryNamed(library).storage, (location) =>
        measureWork(
          bench,
          { name, library, location },
          { ...work, jobs: bench.jobs, cutoffSeconds },
        ),
      ),
  });
  const cases = [...new Set(rows.map(sourceOf))].flatMap((row) =>
    libraries
      .filter((library) => libraryNamed(library).supports?.(row.work) ?? true)
      .map((library) => caseOf(row, library)),
  );
  const results = await interleave(cases, bench.runs);
  const figures = rows.map((row) => [
    row.title,
    ...libraries.map((library) => summary(results(`${sourceOf(row).name} ${library}`), row.field)),
  ]);
  return table(["Jobs per second", ...libraries.map((name) => libraryNamed(name).title)], figures);
}
