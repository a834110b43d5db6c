import { libraryNamed } from "../libraries/catalog.ts";
import {
  type Bench,
  type Case,
  figure,
  interleave,
  type Results,
  runTask,
  type Section,
} from "../measure.ts";
import { install, VERSIONS } from "../peers.ts";
import { summary, table } from "../report.ts";
import { withStorage } from "../storage.ts";
import { TENANTS } from "../tasks/arrivals.ts";
import type { Steady } from "../tasks/steady.ts";
import type { Sample } from "../tasks/stopwatch.ts";

const LIBRARIES = ["mesh", "graphile-worker", "pg-boss"];
const BASE = {
  jobsPerSecond: 20,
  handlers: 20,
  handlerMs: 100,
  workers: 8,
  slotsPerWorker: 10,
  seed: 1,
};
/** A run has fallen behind if it ends with a backlog of more than this share of its Jobs. */
const MAX_BACKLOG_SHARE = 0.05;

interface Row {
  readonly name: string;
  readonly title: string;
  readonly load: Partial<Steady>;
}

const ROWS: readonly Row[] = [
  { name: "ordinary-1", title: "1 worker", load: { workers: 1 } },
  { name: "ordinary-8", title: "8 workers", load: {} },
  { name: "ordinary-32", title: "32 workers", load: { workers: 32 } },
  {
    name: "ordinary-tenants",
    title: `${TENANTS} tenants, one at a time each`,
    load: { groups: { count: TENANTS, limit: 1 } },
  },
  { name: "ordinary-limited", title: "a global limit of 8 per handler", load: { globalLimit: 8 } },
  { name: "ordinary-busy", title: "200 Jobs a second", load: { jobsPerSecond: 200 } },
  { name: "ordinary-idle", title: "idle (per second, all workers)", load: { jobsPerSecond: 0 } },
];

const FIGURES = {
  statements: "Statements per Job",
  databaseCpuMs: "Database processor time per Job, ms",
  medianWaitMs: "Median wait, ms",
  p99WaitMs: "p99 wait, ms",
};

export const ordinary: Section = {
  name: "ordinary",
  title: "An ordinary day",
  workloads: ROWS.map(({ name }) => name),
  libraries: LIBRARIES,
  flags: ({ ordinaryTiming: { warmUpSeconds, windowSeconds } }) =>
    `--warm-up ${warmUpSeconds} --window ${windowSeconds}`,
  async run(bench) {
    const rows = ROWS.filter(({ name }) => bench.workloads.includes(name));
    const libraries = LIBRARIES.filter((name) => bench.libraries.includes(name));
    if (libraries.some((name) => name !== "mesh")) install(bench.peersFolder, VERSIONS);
    const cases = rows.flatMap((row) =>
      libraries
        .filter((library) => libraryNamed(library).supports?.(row.load) ?? true)
        .map((library) => caseOf(bench, row, library)),
    );
    const results = await interleave(cases, bench.runs);
    const settings = libraries.map((name) => {
      const { title, describe } = libraryNamed(name);
      return [title, describe(bench.settings[name] ?? {}, { isSteady: true })];
    });
    return [
      ...method(bench),
      "",
      ...report(results, rows, libraries),
      table(["library", "settings"], settings),
    ];
  },
};

function caseOf(bench: Bench, row: Row, library: string): Case {
  const name = caseName(row, library);
  const task = { ...BASE, ...bench.ordinaryTiming, ...row.load, kind: "steady" } as const;
  return {
    name,
    measure: () =>
      withStorage(bench, "postgres", (location) =>
        runTask(bench, { name, library, location }, task),
      ),
  };
}

function report(results: Results, rows: readonly Row[], libraries: readonly string[]): string[] {
  const header = ["workload", ...libraries.map((name) => libraryNamed(name).title)];
  return Object.entries(FIGURES).flatMap(([field, heading]) => {
    const lines = rows.flatMap((row) => {
      const columns = libraries.map((library) => results(caseName(row, library)));
      const hasFigure = columns.flat().every((sample) => field in sample);
      return hasFigure ? [[row.title, ...columns.map((samples) => cell(samples, field))]] : [];
    });
    return lines.length > 0 ? [`### ${heading}`, "", table(header, lines), ""] : [];
  });
}

function cell(samples: readonly Sample[], field: string): string {
  const fellBehind = samples.some(
    (sample) => figure(sample, "backlog") > figure(sample, "jobs") * MAX_BACKLOG_SHARE,
  );
  return `${summary(samples, field)}${fellBehind ? " †" : ""}`;
}

function method({ ordinaryTiming: { warmUpSeconds, windowSeconds }, runs }: Bench): string[] {
  return [
    `Unless a row says otherwise, ${BASE.jobsPerSecond} Jobs a second arrive at random for ${BASE.workers} workers.`,
    `Each worker has ${BASE.slotsPerWorker} slots, its own pool and the same ${BASE.handlers} handlers, which take ${BASE.handlerMs} ms on average.`,
    "The workers share one process, and another process enqueues the same seeded arrivals in every run.",
    `A run measures ${windowSeconds} s after a warm-up of ${warmUpSeconds} s, and fails unless every Job starts once.`,
    `Runs per figure: ${runs} for every library.`,
    "Statements are the top-level calls in `pg_stat_statements`, and processor time is that of all PostgreSQL processes.",
    "Both include the enqueue and all background work in the window.",
    "A wait lasts from the call of enqueue to the start of the handler.",
    "A dash means that the library lacks the feature.",
    `† means that over ${MAX_BACKLOG_SHARE * 100} % of the Jobs were still waiting when a window ended, which understates their cost.`,
  ];
}

function caseName(row: Row, library: string): string {
  return `${row.name}.${library}`;
}
