import { statSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { libraryNamed } from "../libraries/catalog.ts";
import {
  type Bench,
  type Case,
  figure,
  interleave,
  runTask,
  type Section,
  type Subject,
  TIMEOUT_MS,
} from "../measure.ts";
import { install, VERSIONS } from "../peers.ts";
import { formatNumber, ratio, summary, table } from "../report.ts";
import { holdSnapshot } from "../snapshot.ts";
import { type Backlog, type Fixtures, query, withFixtures } from "../storage.ts";
import type { Load } from "../tasks/load.ts";
import { type Obstacle, TTL_SECONDS } from "../tasks/obstacles.ts";
import type { Serve } from "../tasks/serve.ts";
import type { Sample } from "../tasks/stopwatch.ts";
import {
  HANDLER_MS,
  jobsFor,
  ratesBetween,
  SLOTS,
  seed,
  warmUp,
  withCounter,
  withWorkers,
} from "../workers.ts";

type Shape = Omit<Load, "jobs">;

/** Measures the next `seconds` of a running worker. */
type Window = (seconds: number) => Promise<Sample>;

interface ObstacleRow {
  readonly name: Obstacle["name"];
  readonly title: string;
  readonly count: number;
  /** The workload that is measured with and without the obstacle. */
  readonly workload: keyof typeof WORKLOADS;
  readonly blockedHandlers?: Load["blockedHandlers"];
}

const BLOCKED_HANDLERS = 200;
const TENANTS = { count: 200, limit: 1 };
const WORKLOADS = {
  plain: {},
  priorities: { priorities: 3 },
  tenants: { groups: TENANTS },
  "ordered tenants": { groups: TENANTS, isOrdered: true },
  // The limit that blocks the other groups applies to these too, so no group gets a second Job.
  "a group per Job": { groups: { ...TENANTS, count: 2 ** 31 }, isRateLimited: true },
} as const satisfies Record<string, Shape>;

const SNAPSHOT_WORKLOADS = ["priorities", "tenants"] as const;
const SNAPSHOT_INTERVALS = 6;
const RETENTION = { roundTripMs: 20, replicas: 3, concurrency: 200, seconds: 30 };
const KILL_ROWS = [
  { name: "kill-timed", title: `${HANDLER_MS} ms`, handlerMs: HANDLER_MS },
  { name: "kill-empty", title: "empty", handlerMs: undefined },
];
const KILL_COLUMNS = [
  { title: "Mesh", library: "mesh", prefetch: undefined },
  { title: "Mesh, `prefetch: false`", library: "mesh", prefetch: false },
  { title: "BullMQ, Redis", library: "bullmq", prefetch: undefined },
] as const;

const PAGES = `
  select coalesce(sum(
    heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0)
    + coalesce(toast_blks_hit + toast_blks_read + tidx_blks_hit + tidx_blks_read, 0)
  ), 0)
  from pg_statio_user_tables`;

export const stress: Section = {
  name: "stress",
  title: "Blocked Jobs, old snapshots, retention and crashes",
  workloads: [
    ...obstacleRows({ blockedGroups: 0, delayedJobs: 0 }).map(({ name }) => name),
    ...SNAPSHOT_WORKLOADS.map((name) => `snapshot-${name}`),
    "retention",
    ...KILL_ROWS.map(({ name }) => name),
  ],
  flags: (bench) =>
    `--warm-up ${bench.warmUpSeconds} --window ${bench.windowSeconds} --jobs ${bench.jobs} ` +
    `--blocked-groups ${bench.blockedGroups} --delayed ${bench.delayedJobs} ` +
    `--snapshot ${bench.snapshotSeconds} --seed-limit ${bench.seedSeconds}`,
  async run(bench) {
    const lines = [
      `Unless stated, one process runs ${HANDLER_MS} ms handlers in ${SLOTS} slots, ` +
        `with a round trip of ${roundTripOf(bench)} ms to PostgreSQL.`,
      "A request is one round trip on one connection.",
      "Pages are buffer accesses to all tables and indexes, including those of autovacuum.",
    ];
    for (const measure of [besideObstacles, underSnapshot, retention, repeatedByKill]) {
      lines.push(...(await withFixtures(bench, (fixtures) => measure(bench, fixtures))));
    }
    return lines;
  },
};

function obstacleRows(sizes: Pick<Bench, "blockedGroups" | "delayedJobs">): ObstacleRow[] {
  const handlers = { count: BLOCKED_HANDLERS, workload: "plain" } as const;
  const count = sizes.blockedGroups;
  return [
    {
      ...handlers,
      name: "paused-handlers",
      title: "paused handlers",
      blockedHandlers: { count: BLOCKED_HANDLERS, isRateLimited: false },
    },
    {
      ...handlers,
      name: "rate-limited-handlers",
      title: "rate-limited handlers",
      blockedHandlers: { count: BLOCKED_HANDLERS, isRateLimited: true },
    },
    {
      name: "ordered-groups",
      title: "ordered groups with a delayed head",
      count,
      workload: "ordered tenants",
    },
    { name: "paused-groups", title: "paused groups", count, workload: "tenants" },
    {
      name: "rate-limited-groups",
      title: "rate-limited groups",
      count,
      workload: "a group per Job",
    },
    { name: "delayed-jobs", title: "delayed Jobs", count: sizes.delayedJobs, workload: "plain" },
  ];
}

async function besideObstacles(bench: Bench, fixtures: Fixtures): Promise<string[]> {
  const rows = obstacleRows(bench).filter(({ name }) => bench.workloads.includes(name));
  if (rows.length === 0) return [];
  const seeded = new Map<string, number>();
  const caseOf = (workload: ObstacleRow["workload"], row?: ObstacleRow): Case => {
    const name = row?.name ?? workload;
    const shape = { ...WORKLOADS[workload], blockedHandlers: row?.blockedHandlers };
    const load = timedLoad(bench, shape, bench.windowSeconds);
    const backlog: Backlog = {
      key: name,
      kind: "postgres",
      async seed(location) {
        if (row) {
          const obstacle = { name: row.name, count: row.count, seconds: bench.seedSeconds };
          const sample = await runTask(
            bench,
            { name, location },
            { ...load, kind: "obstacle", obstacle },
          );
          seeded.set(name, figure(sample, "count"));
        }
        await seed(bench, { name, location }, load);
      },
    };
    return {
      name,
      measure: () => observe(bench, fixtures, backlog, load, (next) => next(bench.windowSeconds)),
    };
  };
  const cases = [...new Set(rows.map(({ workload }) => workload))].flatMap((workload) => [
    caseOf(workload),
    ...rows.filter((row) => row.workload === workload).map((row) => caseOf(workload, row)),
  ]);
  const results = await interleave(cases, bench.runs);
  const figures = rows.map(({ name, title, workload }) => [
    `${formatNumber(seeded.get(name) ?? 0)} ${title}`,
    workload,
    ...["perSecond", "requestsPerJob", "pagesPerJob"].flatMap((field) => [
      `${summary(results(name), field)} / ${summary(results(workload), field)}`,
      ratio(results(name), [results(workload)], field),
    ]),
  ]);
  const header = ["beside", "workload", "Jobs per second", "ratio"];
  const costs = ["requests", "pages"].flatMap((unit) => [`${unit} per Job`, "ratio"]);
  return part("Beside Jobs that cannot run", table([...header, ...costs], figures), [
    "A pair of figures is with and without the blocked Jobs.",
    `A run measures ${bench.windowSeconds} s after a warm-up of ${bench.warmUpSeconds} s.`,
    "Blocked groups and delayed Jobs belong to the measured handler and are older than its other Jobs.",
    `Pausing groups or using up their rate limits stops after ${bench.seedSeconds} s; a row shows the number reached.`,
  ]);
}

async function underSnapshot(bench: Bench, fixtures: Fixtures): Promise<string[]> {
  const { windowSeconds, snapshotSeconds } = bench;
  const interval = snapshotSeconds / SNAPSHOT_INTERVALS;
  const figures: string[][] = [];
  for (const workload of SNAPSHOT_WORKLOADS) {
    const name = `snapshot-${workload}`;
    if (!bench.workloads.includes(name)) continue;
    console.error(`${name} for ${snapshotSeconds} s`);
    // Reading the counters between two intervals takes time too.
    const load = timedLoad(bench, WORKLOADS[workload], windowSeconds + snapshotSeconds + 2);
    const backlog = backlogOf(bench, name, load);
    const samples = await observe(bench, fixtures, backlog, load, async (next, location) => {
      const series = [await next(windowSeconds)];
      const release = await holdSnapshot(location);
      try {
        while (series.length <= SNAPSHOT_INTERVALS) series.push(await next(interval));
      } finally {
        await release();
      }
      return series;
    });
    const row = (title: string, field: string): string[] => [
      `${workload}: ${title}`,
      ...samples.map((sample) => summary([sample], field)),
      ratio(samples.slice(-1), [samples.slice(0, 1)], field),
    ];
    figures.push(row("Jobs per second", "perSecond"));
    figures.push(row("pages per Job", "pagesPerJob"));
  }
  if (figures.length === 0) return [];
  const times = Array.from(
    { length: SNAPSHOT_INTERVALS },
    (_, i) => `to ${formatNumber((i + 1) * interval)} s`,
  );
  const header = ["workload", "before", ...times, "last / before"];
  return part("Under an old snapshot", table(header, figures), [
    "A row is one run, during which a `REPEATABLE READ` transaction opens and stays open.",
    "With priorities, the pages step up when the last priority is reached, whatever the snapshot's age.",
    "The Jobs before it have then filled its pages, so each reservation writes index entries too.",
  ]);
}

async function retention(bench: Bench, fixtures: Fixtures): Promise<string[]> {
  const name = "retention";
  if (!bench.workloads.includes(name)) return [];
  const { jobs } = bench;
  const { roundTripMs, replicas, concurrency, seconds } = RETENTION;
  const waiting = backlogOf(bench, "waiting", { jobs });
  const expired: Backlog = {
    key: "expired",
    kind: "postgres",
    async seed(location) {
      await runTask(bench, { name, location }, { kind: "expired", jobs });
      await query(location, "vacuum analyze");
    },
  };
  const complete = async (direct: string): Promise<Sample> => {
    const { location } = await fixtures.link(direct, roundTripMs);
    return runTask(bench, { name, location }, { kind: "work", jobs, concurrency });
  };
  const remove = async (direct: string): Promise<Sample> => {
    const { location } = await fixtures.link(direct, roundTripMs);
    const task = { jobs, slots: concurrency * replicas, processes: replicas };
    return withCounter(bench, { name, location: direct }, (count) =>
      withWorkers(bench, { name, location }, task, async ({ send }) => {
        const [, sample] = await Promise.all([send("start"), timeDeletion(bench, count)]);
        return sample;
      }),
    );
  };
  const results = await interleave(
    [
      { name: "completed", measure: () => fixtures.withBacklog(waiting, complete) },
      { name: "deleted", measure: () => fixtures.withBacklog(expired, remove) },
    ],
    bench.runs,
  );
  const [completed, deleted] = [results("completed"), results("deleted")];
  const header = [
    "deleted per second",
    "completed per second",
    "ratio",
    "first deletion, s",
    "Jobs left",
  ];
  const row = [
    summary(deleted),
    summary(completed),
    ratio(deleted, [completed]),
    summary(deleted, "waitedSeconds"),
    summary(deleted, "left"),
  ];
  return part("Retention", table(header, [row]), [
    `One worker completes ${formatNumber(jobs)} empty Jobs at concurrency ${concurrency}, with a round trip of ${roundTripMs} ms.`,
    `In another run, ${replicas} replicas at the same distance delete as many Jobs whose TTL of ${TTL_SECONDS} s has passed.`,
    `The deletion is timed from its beginning, for at most ${seconds} s.`,
  ]);
}

/** Polls the number of Jobs until none is left or the time is up. */
async function timeDeletion(
  { jobs, signal }: Bench,
  count: () => Promise<number>,
): Promise<Sample> {
  const startedAt = performance.now();
  let beganAt = startedAt;
  let checkedAt = startedAt;
  let left = jobs;
  while (left > 0 && checkedAt - (left < jobs ? beganAt : startedAt) < RETENTION.seconds * 1000) {
    await sleep(50, undefined, { signal });
    checkedAt = performance.now();
    left = await count();
    if (left === jobs) beganAt = checkedAt;
  }
  return {
    perSecond: Math.round(((jobs - left) * 1000) / Math.max(1, checkedAt - beganAt)),
    waitedSeconds: Math.round((beganAt - startedAt) / 100) / 10,
    left,
  };
}

async function repeatedByKill(bench: Bench, fixtures: Fixtures): Promise<string[]> {
  const rows = KILL_ROWS.filter(({ name }) => bench.workloads.includes(name));
  if (rows.length === 0) return [];
  const columns = KILL_COLUMNS.filter(({ library }) => bench.libraries.includes(library));
  if (bench.libraries.includes("bullmq")) install(bench.peersFolder, VERSIONS);
  const cases = rows.flatMap(({ name, handlerMs }) =>
    columns.map(({ title, library, prefetch }): Case => {
      const load = { jobs: handlerMs ? jobsFor(bench, SLOTS, 1) : bench.jobs, handlerMs };
      const measure = async (direct: string): Promise<Sample> => {
        const { location } = await fixtures.link(direct, roundTripOf(bench));
        const finished = await finishedBeforeKill(
          bench,
          { name, library, location },
          { ...load, prefetch },
        );
        if (finished === undefined) return {};
        // A request that was already sent may still commit.
        await sleep(500);
        const stored = await withCounter(bench, { name, library, location: direct }, (count) =>
          count(),
        );
        return { repeated: finished - stored };
      };
      const backlog = backlogOf(bench, name, load, library);
      return { name: `${name} ${title}`, measure: () => fixtures.withBacklog(backlog, measure) };
    }),
  );
  const results = await interleave(cases, bench.runs);
  const figures = rows.map(({ name, title }) => [
    title,
    ...columns.map((column) => {
      const samples = results(`${name} ${column.title}`);
      return samples.every((sample) => "repeated" in sample)
        ? summary(samples, "repeated")
        : "refused";
    }),
  ]);
  const header = ["handler", ...columns.map(({ title }) => title)];
  return part("Finished Jobs that one SIGKILL repeats", table(header, figures), [
    "The worker is killed at a random point in the second quarter of its backlog.",
    "The figure is the number of handlers that had returned, less the completions that were stored.",
  ]);
}

/** Returns how many handlers had returned, or `undefined` if the build refuses `prefetch`. */
async function finishedBeforeKill(
  bench: Bench,
  subject: Subject,
  load: Load & Pick<Serve, "prefetch">,
): Promise<number | undefined> {
  const folder = await mkdtemp(join(tmpdir(), "mesh_bench_"));
  const journal = join(folder, "journal");
  writeFileSync(journal, "");
  const task = { ...load, journal, slots: SLOTS, processes: 1 };
  const threshold = (load.jobs * (1 + Math.random())) / 4;
  return withWorkers(bench, subject, task, async ({ send, kill }) => {
    if ((await send("start")).refusals > 0) return undefined;
    for (let polls = 0; statSync(journal).size < threshold; polls += 1) {
      await sleep(2, undefined, { signal: bench.signal });
      // Fails if the worker has exited.
      if (polls % 1000 === 999) await send("read");
      if (polls * 2 > TIMEOUT_MS) throw new Error("the worker did not reach the point of its kill");
    }
    await kill();
    return statSync(journal).size;
  }).finally(() => rm(folder, { recursive: true }));
}

/** Starts one Mesh worker on a copy of the backlog and calls `use` after the warm-up. */
function observe<T>(
  bench: Bench,
  fixtures: Fixtures,
  backlog: Backlog,
  load: Load,
  use: (next: Window, location: string) => Promise<T>,
): Promise<T> {
  return fixtures.withBacklog(backlog, async (direct) => {
    // Writes out the copy, which may be large. A role without the privilege measures regardless.
    await query(direct, "checkpoint").catch(() => {});
    const { location, requests } = await fixtures.link(direct, roundTripOf(bench));
    const task = { ...load, slots: SLOTS, processes: 1 };
    return withWorkers(bench, { name: backlog.key, location }, task, async ({ send }) => {
      const countPages = async (): Promise<{ pages: number; succeeded: number }> => {
        const { succeeded } = await send("flush");
        return { pages: Number(await query(direct, PAGES)), succeeded };
      };
      // Flushing the statistics costs requests, so it surrounds the timed part.
      const next: Window = async (seconds) => {
        const first = await countPages();
        const [before, requestsBefore] = await Promise.all([send("read"), requests()]);
        await sleep(seconds * 1000, undefined, { signal: bench.signal });
        const [after, requestsAfter] = await Promise.all([send("read"), requests()]);
        const last = await countPages();
        if (after.succeeded > load.jobs - SLOTS)
          throw new Error(`the backlog of ${backlog.key} ran out; raise --warm-up`);
        return {
          perSecond: ratesBetween(before, after).perSecond,
          requestsPerJob: perJob(
            requestsAfter - requestsBefore,
            after.succeeded - before.succeeded,
          ),
          pagesPerJob: perJob(last.pages - first.pages, last.succeeded - first.succeeded),
        };
      };
      await warmUp(bench, send);
      const result = await use(next, direct);
      await send("finish");
      return result;
    });
  });
}

/** A window in which no Job finished counts as one Job. */
function perJob(total: number, jobs: number): number {
  return Number((total / Math.max(1, jobs)).toFixed(3));
}

function timedLoad(bench: Bench, shape: Shape, seconds: number): Load {
  return { ...shape, jobs: jobsFor(bench, SLOTS, seconds + 1), handlerMs: HANDLER_MS };
}

function backlogOf(bench: Bench, name: string, load: Load, library = "mesh"): Backlog {
  return {
    key: name,
    kind: libraryNamed(library).storage,
    seed: (location) => seed(bench, { name, library, location }, load),
  };
}

function roundTripOf({ roundTripsMs: [first = 0] }: Bench): number {
  return first;
}

function part(title: string, figures: string, method: readonly string[]): string[] {
  return ["", `### ${title}`, "", figures, "", ...method];
}
