import type { Sample } from "../base/stopwatch.ts";
import { delayCommits, withStorage } from "../base/storage.ts";
import { figure, formatNumber, summary, table } from "../base/tables.ts";
import { type Bench, type Case, interleave, runTask, type Section } from "../driver/measure.ts";
import { libraryNamed } from "../libraries/catalog.ts";
import { INPUT_BYTES, MIN_WAITS_FOR_P99, summarizeWaits, TENANTS } from "../tasks/arrivals.ts";
import type { SteadyRun } from "../tasks/steady.ts";
import type { Steady } from "../tasks/task.ts";

const LIBRARIES = ["mesh", "graphile-worker", "pg-boss", "bullmq-postgres"];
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
  /** The row runs only when results are printed instead of published. */
  readonly isExtra?: boolean;
  /** The delay of every commit. A row that has one appears only in the tables of waits. */
  readonly commitDelayMs?: number;
}

interface SteadyCase extends Case {
  /** The waits of all its runs so far. */
  waitsMs(): readonly number[];
}

const COMMIT_DELAY_MS = 2;

const ROWS: readonly Row[] = [
  { name: "ordinary-1", title: "1 worker", load: { workers: 1 } },
  { name: "ordinary-8", title: "8 workers", load: {} },
  { name: "ordinary-32", title: "32 workers", load: { workers: 32 } },
  {
    name: "ordinary-tenants",
    title: `${TENANTS} tenants`,
    load: { groups: { count: TENANTS, limit: 1 } },
  },
  {
    name: "ordinary-slow-commit",
    title: "1 worker, slow commits",
    load: { workers: 1 },
    commitDelayMs: COMMIT_DELAY_MS,
  },
  { name: "ordinary-sql", title: "from SQL", load: { isFromSql: true }, isExtra: true },
  {
    name: "ordinary-sql-1",
    title: "from SQL, 1 worker",
    load: { isFromSql: true, workers: 1 },
    isExtra: true,
  },
  {
    name: "ordinary-limited",
    title: "a global limit of 8 per handler",
    load: { globalLimit: 8 },
    isExtra: true,
  },
  {
    name: "ordinary-busy",
    title: "200 Jobs a second",
    load: { jobsPerSecond: 200 },
    isExtra: true,
  },
  { name: "ordinary-idle", title: "idle, per second", load: { jobsPerSecond: 0 } },
];

const WAIT_HEADING = "## How long does a Job wait?";
const SNAPSHOT_JOBS_PER_SECOND = 100;
const BASELINE_WARM_UP_SECONDS = 5;

export const ordinary: Section = {
  name: "ordinary",
  headings: ["## What will it cost my database?", WAIT_HEADING],
  workloads: ROWS.map(({ name }) => name),
  libraries: LIBRARIES,
  flags: ({ ordinaryTiming: { warmUpSeconds, windowSeconds } }) =>
    `--warm-up ${warmUpSeconds} --window ${windowSeconds}`,
  async run(bench) {
    const rows = ROWS.filter(
      ({ name, isExtra }) => bench.workloads.includes(name) && !(isExtra && bench.writesPage),
    );
    const { libraries } = bench;
    const cases = rows.flatMap((row) =>
      libraries
        .filter(
          (library) =>
            libraryNamed(library).supports?.({ ...row.load, steadyRole: "worker" }) ?? true,
        )
        .filter((library) => library === "mesh" || !row.load.isFromSql)
        .map((library) => caseOf(bench, row, library)),
    );
    const results = await interleave(cases, bench.runs);
    const byLibrary = (
      title: string,
      shown: readonly Row[],
      cellOf: (name: string) => string,
    ): string =>
      table(
        [title, ...libraries.map((name) => libraryNamed(name).title)],
        shown.map((row) => [
          row.title,
          ...libraries.map((library) => cellOf(caseName(row, library))),
        ]),
      );
    const withCosts = rows.filter(({ commitDelayMs }) => commitDelayMs === undefined);
    const figures = (title: string, field: string, shown = withCosts): string =>
      byLibrary(title, shown, (name) => cell(results(name), field));
    const p99 = (name: string): string => p99Of(cases.find((one) => one.name === name));
    const jobs = Math.ceil(BASE.jobsPerSecond * bench.ordinaryTiming.windowSeconds) * bench.runs;
    const withJobs = rows.filter(({ load }) => load.jobsPerSecond !== 0);
    // WAL hardly depends on the number of workers, so the page has one row of it.
    const withWal = bench.writesPage ? rows.slice(0, 1) : withCosts;
    return [
      "On an ordinary day the queue is nearly empty.",
      `Here ${BASE.jobsPerSecond} Jobs a second, with ${INPUT_BYTES}-byte inputs, arrive at random for ${BASE.handlers} handlers that take ${BASE.handlerMs} ms on average.`,
      `The workers, ${BASE.workers} unless stated, share one process; each has ${BASE.slotsPerWorker} slots and its own pool.`,
      "A tenant runs one Job at a time.",
      "Costs include the enqueue and background work, but a short run can miss rare upkeep, such as the 30 s polls of pg-boss and BullMQ.",
      "",
      figures("statements per Job", "statements"),
      "",
      figures("PostgreSQL CPU per Job, ms", "databaseCpuMs"),
      "",
      figures("WAL per Job, kB", "walKilobytes", withWal),
      "",
      WAIT_HEADING,
      "",
      "Under that load, a wait lasts from the enqueue call to the start of the handler.",
      `In the last row, PostgreSQL's \`commit_delay\` adds ${COMMIT_DELAY_MS} ms to every commit, as a hosted database would.`,
      ...(jobs < MIN_WAITS_FOR_P99
        ? [
            `A p99 needs ${formatNumber(MIN_WAITS_FOR_P99)} Jobs, and these runs have ${formatNumber(jobs)}: use a longer \`--window\` to get one.`,
          ]
        : [
            `A p99 covers the ${formatNumber(jobs)} Jobs of all runs, which share their arrival times.`,
            "A pg-boss worker runs one batch per handler at a time; `--set pg-boss.steadyLocalConcurrency=4` trades statements for a short p99.",
          ]),
      "",
      figures("median wait, ms", "medianWaitMs", withJobs),
      "",
      ...(jobs < MIN_WAITS_FOR_P99 ? [] : [byLibrary("p99 wait, ms", withJobs, p99)]),
      ...(cases.some(({ name }) => fellBehind(results(name)))
        ? [
            "",
            `† Over ${MAX_BACKLOG_SHARE * 100}% of the Jobs were still waiting when a window ended, which understates their cost.`,
          ]
        : []),
    ];
  },
};

export const snapshot: Section = {
  name: "snapshot",
  headings: ["### A long transaction"],
  workloads: ["snapshot"],
  libraries: ["mesh"],
  flags: ({ snapshotSeconds }) => `--snapshot ${snapshotSeconds}`,
  async run(bench) {
    const windowSeconds = bench.snapshotSeconds / 10;
    const load = { jobsPerSecond: SNAPSHOT_JOBS_PER_SECOND, windowSeconds };
    const held = {
      ...load,
      holdsSnapshot: true,
      warmUpSeconds: bench.snapshotSeconds - windowSeconds,
    };
    const rows: readonly Row[] = [
      {
        name: "snapshot-baseline",
        title: "baseline",
        load: { ...load, warmUpSeconds: BASELINE_WARM_UP_SECONDS },
      },
      { name: "snapshot", title: "open transaction", load: held },
    ];
    const cases = rows.map((row) => caseOf(bench, row, "mesh"));
    const results = await interleave(cases, bench.runs);
    return [
      `An open transaction blocks vacuum for ${bench.snapshotSeconds} s, while ${BASE.workers} workers get ${SNAPSHOT_JOBS_PER_SECOND} Jobs a second.`,
      `The figures cover the ${formatNumber(Math.ceil(SNAPSHOT_JOBS_PER_SECOND * windowSeconds))} Jobs of the last ${windowSeconds} s.`,
      `The baseline has no such transaction, and a shorter history: it is measured from ${BASELINE_WARM_UP_SECONDS} s after the start.`,
      "",
      table(
        [
          "situation",
          "median wait, ms",
          "p99 wait, ms",
          "PostgreSQL CPU per Job, ms",
          "Jobs left waiting",
        ],
        cases.map((one, i) => [
          rows[i]?.title ?? "",
          summary(results(one.name), "medianWaitMs"),
          p99Of(one),
          summary(results(one.name), "databaseCpuMs"),
          summary(results(one.name), "backlog"),
        ]),
      ),
    ];
  },
};

function caseOf(bench: Bench, row: Row, library: string): SteadyCase {
  const name = caseName(row, library);
  const task = { ...BASE, ...bench.ordinaryTiming, ...row.load, kind: "steady" } as const;
  const runs: SteadyRun[] = [];
  return {
    name,
    waitsMs: () => runs.flatMap(({ waitsMs }) => waitsMs),
    measure: () =>
      withStorage(bench, "postgres", async (location) => {
        if (row.commitDelayMs !== undefined) await delayCommits(location, row.commitDelayMs);
        const run = await runTask<SteadyRun>(bench, { name, library, location }, task);
        runs.push(run);
        return run.sample;
      }),
  };
}

function p99Of(measured: SteadyCase | undefined): string {
  if (measured === undefined) return "–";
  const { p99WaitMs } = summarizeWaits(measured.waitsMs());
  return p99WaitMs === undefined
    ? `under ${formatNumber(MIN_WAITS_FOR_P99)} Jobs`
    : formatNumber(p99WaitMs);
}

function cell(samples: readonly Sample[], field: string): string {
  if (samples.length === 0) return "–";
  return `${summary(samples, field)}${fellBehind(samples) ? " †" : ""}`;
}

function fellBehind(samples: readonly Sample[]): boolean {
  return samples.some((one) => figure(one, "backlog") > figure(one, "jobs") * MAX_BACKLOG_SHARE);
}

function caseName(row: Row, library: string): string {
  return `${row.name}.${library}`;
}
