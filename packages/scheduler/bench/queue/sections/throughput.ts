import { libraryNamed } from "../libraries/catalog.ts";
import { type Bench, type Case, interleave, measureWork, type Section } from "../measure.ts";
import { install, VERSIONS } from "../peers.ts";
import { formatNumber, ratio, summary, table } from "../report.ts";
import { describeRedis, withStorage } from "../storage.ts";
import { BULK_SIZE, CALLERS } from "../tasks/load.ts";
import type { Work } from "../tasks/task.ts";

interface Row {
  readonly name: string;
  readonly title: string;
  readonly work: Omit<Work, "jobs">;
  readonly field?: string;
  /** Peers run this share of the Jobs to the end, instead of being cut off. */
  readonly peerShare?: number;
}

const LIBRARIES = ["mesh", "bullmq", "pg-boss", "graphile-worker"];

/** Rows with the same `work` object share their runs. */
const DRAIN: Row["work"] = { concurrency: 200 };

export const ROWS: readonly Row[] = [
  {
    name: "together",
    title: "enqueue and work in one process",
    work: { concurrency: 200, producer: "same process" },
  },
  {
    name: "split",
    title: "producer in another process",
    work: { concurrency: 200, producer: "other process" },
  },
  { name: "drain", title: "drain a backlog", work: DRAIN },
  { name: "drain-10", title: "drain, concurrency 10", work: { concurrency: 10 } },
  { name: "drain-50-kinds", title: "drain, 50 handlers", work: { concurrency: 200, handlers: 50 } },
  {
    name: "drain-old-snapshot",
    title: "drain, concurrency 10, an old snapshot open",
    work: { concurrency: 10, holdsSnapshot: true },
  },
  { name: "bulk", title: "bulk enqueue", work: DRAIN, field: "bulkPerSecond" },
];

export const throughput: Section = {
  name: "throughput",
  title: "Throughput",
  workloads: ROWS.map(({ name }) => name),
  libraries: LIBRARIES,
  async run(bench) {
    const libraries = bench.libraries.filter((name) => LIBRARIES.includes(name));
    if (libraries.some((name) => name !== "mesh")) install(bench.peersFolder, VERSIONS);
    const redis = libraries.includes("bullmq") ? ["", await describeRedis(bench)] : [];
    const { figures, settings } = await compare(bench, ROWS, libraries, "mesh");
    return [figures, "", ...method(bench), "", settings, ...redis];
  },
};

/** Measures the selected rows, and returns the tables of figures and of settings. */
export async function compare(
  bench: Bench,
  all: readonly Row[],
  libraries: readonly string[],
  mesh: string,
): Promise<{ readonly figures: string; readonly settings: string }> {
  const peers = libraries.filter((library) => library !== mesh);
  const rows = all.filter(({ name }) => bench.workloads.includes(name));
  const sourceOf = (row: Row): Row => rows.find(({ work }) => work === row.work) ?? row;
  const cases = rows
    .filter((row) => sourceOf(row) === row)
    .flatMap((row) => libraries.map((library) => caseOf(bench, row, library)));
  const results = await interleave(cases, bench.runs);
  const figures = rows.map((row) => {
    const samplesOf: typeof results = (library) => results(`${sourceOf(row).name} ${library}`);
    return [
      row.title,
      ...libraries.map((library) => summary(samplesOf(library), row.field)),
      ratio(samplesOf(mesh), peers.map(samplesOf), row.field),
    ];
  });
  const titles = libraries.map((name) => libraryNamed(name).title);
  const settings = libraries.map((name) => {
    const { title, describe } = libraryNamed(name);
    return [title, describe(bench.settings[name] ?? {})];
  });
  return {
    figures: table(["Jobs per second", ...titles, "Mesh / fastest peer"], figures),
    settings: table(["library", "settings"], settings),
  };
}

function caseOf(bench: Bench, { name, work, peerShare }: Row, library: string): Case {
  const share = library.startsWith("mesh") ? 1 : peerShare;
  const task: Work =
    share === undefined
      ? { ...work, jobs: bench.jobs, cutoffSeconds: bench.cutoffSeconds }
      : { ...work, jobs: Math.ceil(bench.jobs * share) };
  return {
    name: `${name} ${library}`,
    measure: () =>
      withStorage(bench, libraryNamed(library).storage, (location) =>
        measureWork(bench, { name, library, location }, task),
      ),
  };
}

function method({ jobs, cutoffSeconds }: Bench): string[] {
  return [
    `A run has ${formatNumber(jobs)} no-op Jobs with 200-byte inputs.`,
    "One process works on them, at concurrency 200 unless stated.",
    `A producer has ${CALLERS} concurrent callers that each enqueue one Job per call.`,
    `Bulk enqueue stores each backlog, in sequential calls of ${formatNumber(BULK_SIZE)} Jobs.`,
    "A drain begins after `ANALYZE` and includes starting the worker.",
    "The old snapshot is an open PostgreSQL transaction, so it does not affect BullMQ.",
    "The clock stops when every completion is stored.",
    "A run fails unless each Job ran exactly once.",
    `† marks a peer that had run less than a quarter of the Jobs after ${cutoffSeconds} s.`,
    "It is stopped and rated on the handlers that had returned, warm-up included.",
  ];
}
