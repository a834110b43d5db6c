import { statSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Sample } from "../base/stopwatch.ts";
import { type Backlog, type Fixtures, query, withFixtures, withStorage } from "../base/storage.ts";
import { figure, formatNumber, ratio, summary, table } from "../base/tables.ts";
import {
  type Bench,
  type Case,
  interleave,
  runTask,
  type Section,
  type Subject,
  TIMEOUT_MS,
} from "../driver/measure.ts";
import {
  HANDLER_MS,
  jobsFor,
  ROUND_TRIP_MS,
  ratesBetween,
  seed,
  warmUp,
  withCounter,
  withWorkers,
} from "../driver/workers.ts";
import { libraryNamed } from "../libraries/catalog.ts";
import { SLOTS } from "../libraries/library.ts";
import type { Load } from "../libraries/load.ts";
import type { Obstacle } from "../tasks/obstacles.ts";
import type { Serve } from "../tasks/task.ts";

type Shape = Omit<Load, "jobs">;

interface Situation {
  readonly name: string;
  readonly title: string;
  /** The workload that is measured on a good day and in this situation. */
  readonly workload: keyof typeof WORKLOADS;
  readonly obstacle?: Obstacle;
  readonly change?: Shape;
}

const BLOCKED_HANDLERS = 200;
const TENANTS = { count: 200, limit: 1 };
const WORKLOADS = {
  plain: {},
  tenants: { groups: TENANTS },
  "ordered tenants": { groups: TENANTS, isOrdered: true },
  // The limit that blocks the other groups applies to these too, so no group gets a second Job.
  "a group per Job": { groups: { ...TENANTS, count: 2 ** 31 }, isRateLimited: true },
} as const satisfies Record<string, Shape>;

const RETENTION = { roundTripMs: 20, replicas: 3, concurrency: 200, seconds: 30 };
const KILLS_PER_RUN = 15;
const KILL_ROWS = [
  { name: "kill-timed", title: `${HANDLER_MS} ms`, handlerMs: HANDLER_MS },
  { name: "kill-empty", title: "empty", handlerMs: undefined },
];
const KILL_COLUMNS = [
  { title: "Mesh", library: "mesh", prefetch: undefined },
  { title: "Mesh, `prefetch: false`", library: "mesh", prefetch: false },
  { title: "BullMQ on Redis", library: "bullmq", prefetch: undefined },
] as const;

const PAGES = `
  select coalesce(sum(
    heap_blks_hit + heap_blks_read + coalesce(idx_blks_hit + idx_blks_read, 0)
    + coalesce(toast_blks_hit + toast_blks_read + tidx_blks_hit + tidx_blks_read, 0)
  ), 0)
  from pg_statio_user_tables`;

const RETENTION_HEADING = "### Retention";
const KILL_HEADING = "### Finished Jobs that one SIGKILL repeats";

export const badDays: Section = {
  name: "bad-days",
  headings: ["## What happens on a bad day?", RETENTION_HEADING, KILL_HEADING],
  workloads: [
    ...situations(0).map(({ name }) => name),
    "retention",
    ...KILL_ROWS.map(({ name }) => name),
  ],
  libraries: ["mesh", "bullmq"],
  flags: ({ warmUpSeconds, windowSeconds, jobs, history }) =>
    `--warm-up ${warmUpSeconds} --window ${windowSeconds} --jobs ${jobs} --history ${history}`,
  run: (bench) =>
    withFixtures(bench, async (fixtures) => [
      ...(await besideObstacles(bench, fixtures)),
      ...(await retention(bench, fixtures)),
      ...(await repeatedByKill(bench, fixtures)),
    ]),
};

function situations(history: number): Situation[] {
  const groups = Math.ceil(history / 100);
  const beside = (
    name: Obstacle["name"],
    count: number,
    title: string,
    workload: Situation["workload"] = "plain",
  ): Situation => ({
    name,
    title: `${formatNumber(count)} ${title}`,
    workload,
    obstacle: { name, count },
  });
  return [
    beside("paused-groups", groups, "paused groups", "tenants"),
    beside("rate-limited-groups", groups, "rate-limited groups", "a group per Job"),
    beside("ordered-groups", groups, "delayed ordered groups", "ordered tenants"),
    {
      ...beside("paused-handlers", BLOCKED_HANDLERS, "paused handlers"),
      change: { blockedHandlers: { count: BLOCKED_HANDLERS, isRateLimited: false } },
    },
    {
      ...beside("rate-limited-handlers", BLOCKED_HANDLERS, "rate-limited handlers"),
      change: { blockedHandlers: { count: BLOCKED_HANDLERS, isRateLimited: true } },
    },
    beside("delayed-jobs", history, "delayed Jobs"),
    beside("finished-jobs", history, "finished Jobs"),
    {
      name: "stale-statistics",
      title: "stale planner statistics",
      workload: "plain",
      obstacle: { name: "stale-statistics", count: 0 },
    },
    {
      name: "own-priorities",
      title: "a priority per Job",
      workload: "plain",
      change: { priorities: 100_000 },
    },
  ];
}

async function besideObstacles(bench: Bench, fixtures: Fixtures): Promise<string[]> {
  const rows = situations(bench.history).filter(({ name }) => bench.workloads.includes(name));
  if (rows.length === 0 || !bench.libraries.includes("mesh")) return [];
  const caseOf = ({ name, workload, obstacle, change }: Omit<Situation, "title">): Case => {
    const jobs = jobsFor(bench, SLOTS, bench.windowSeconds + 1);
    const load = { ...WORKLOADS[workload], ...change, jobs, handlerMs: HANDLER_MS };
    const measure = async (location: string): Promise<Sample> => {
      const subject = { name, location };
      if (obstacle) await runTask(bench, subject, { ...load, kind: "obstacle", obstacle });
      await runTask(bench, subject, { ...load, kind: "bulk" });
      if (obstacle?.name !== "stale-statistics") await query(location, "vacuum analyze");
      return observe(bench, fixtures, subject, load);
    };
    return { name, measure: () => withStorage(bench, "postgres", measure) };
  };
  const cases = [...new Set(rows.map(({ workload }) => workload))].flatMap((workload) => [
    caseOf({ name: workload, workload }),
    ...rows.filter((row) => row.workload === workload).map(caseOf),
  ]);
  const results = await interleave(cases, bench.runs);
  const figures = rows.map(({ name, title, workload }) => [
    title,
    summary(results(name), "firstJobMs"),
    ...["perSecond", "pagesPerJob"].map(
      (field) => `${ratio(results(name), [results(workload)], field)}×`,
    ),
  ]);
  return [
    `A worker starts on a backlog of ${HANDLER_MS} ms Jobs, as above, in each of these situations.`,
    "Throughput and buffer accesses are relative to the same backlog on a good day.",
    "",
    table(["situation", "first Job after, ms", "throughput", "buffers per Job"], figures),
  ];
}

async function retention(bench: Bench, fixtures: Fixtures): Promise<string[]> {
  const name = "retention";
  if (!bench.workloads.includes(name) || !bench.libraries.includes("mesh")) return [];
  const { jobs } = bench;
  const { roundTripMs, replicas, concurrency } = RETENTION;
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
    const location = await fixtures.link(direct, roundTripMs);
    return runTask(bench, { name, location }, { kind: "work", jobs, concurrency });
  };
  const remove = async (direct: string): Promise<Sample> => {
    const location = await fixtures.link(direct, roundTripMs);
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
  return [
    "",
    RETENTION_HEADING,
    "",
    `With a ${roundTripMs} ms round trip, ${replicas} workers delete ${summary(results("deleted"))} expired Jobs a second; one worker completes ${summary(results("completed"))} empty ones.`,
  ];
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
  const cases = rows.flatMap(({ name, handlerMs }) =>
    columns.map(({ title, library, prefetch }): Case => {
      const load = { jobs: handlerMs ? jobsFor(bench, SLOTS, 1) : bench.jobs, handlerMs };
      const measure = async (direct: string): Promise<Sample> => {
        const location = await fixtures.link(direct, ROUND_TRIP_MS);
        const finished = await finishedBeforeKill(
          bench,
          { name, library, location },
          { ...load, prefetch },
        );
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
  const kills = bench.runs * KILLS_PER_RUN;
  const results = await interleave(cases, kills);
  const most = (samples: readonly Sample[]): string =>
    formatNumber(Math.max(...samples.map((sample) => figure(sample, "repeated"))));
  const figures = rows.map(({ name, title }) => [
    title,
    ...columns.map((column) => most(results(`${name} ${column.title}`))),
  ]);
  const header = ["handler", ...columns.map(({ title }) => title)];
  return [
    "",
    KILL_HEADING,
    "",
    `A worker with ${SLOTS} slots is killed at a random moment; Jobs whose results it had not stored run again.`,
    `A figure is the highest of ${kills} kills.`,
    "",
    table(header, figures),
  ];
}

/** Returns how many handlers had returned. */
async function finishedBeforeKill(
  bench: Bench,
  subject: Subject,
  load: Load & Pick<Serve, "prefetch">,
): Promise<number> {
  const folder = await mkdtemp(join(tmpdir(), "mesh_bench_"));
  const journal = join(folder, "journal");
  writeFileSync(journal, "");
  const task = { ...load, journal, slots: SLOTS, processes: 1 };
  const threshold = (load.jobs * (1 + Math.random())) / 4;
  return withWorkers(bench, subject, task, async ({ send, kill }) => {
    await send("start");
    for (let polls = 0; statSync(journal).size < threshold; polls += 1) {
      await sleep(2, undefined, { signal: bench.signal });
      // Fails if the worker has exited.
      if (polls % 1000 === 999) await send("read");
      if (polls * 2 > TIMEOUT_MS) throw new Error("the worker did not reach the point of its kill");
    }
    // Timed handlers end together, so a count is always reached at the same point of their cycle.
    await sleep(Math.random() * (load.handlerMs ?? 0));
    await kill();
    return statSync(journal).size;
  }).finally(() => rm(folder, { recursive: true }));
}

/** Starts one Mesh worker and measures a window after its warm-up. */
async function observe(
  bench: Bench,
  fixtures: Fixtures,
  { name, location: direct }: Subject,
  load: Load,
): Promise<Sample> {
  // Writes out the seeded rows. A role without the privilege measures regardless.
  await query(direct, "checkpoint").catch(() => {});
  const location = await fixtures.link(direct, ROUND_TRIP_MS);
  const task = { ...load, slots: SLOTS, processes: 1 };
  return withWorkers(bench, { name, location }, task, async ({ send }) => {
    const firstJobMs = await warmUp(bench, send);
    const before = await send("flush");
    const pagesBefore = Number(await query(direct, PAGES));
    await sleep(bench.windowSeconds * 1000, undefined, { signal: bench.signal });
    const after = await send("flush");
    const pages = Number(await query(direct, PAGES)) - pagesBefore;
    await send("finish");
    if (after.succeeded > load.jobs - SLOTS) throw new Error(`the backlog of ${name} ran out`);
    return {
      firstJobMs,
      perSecond: ratesBetween(before, after).perSecond,
      pagesPerJob: Number((pages / Math.max(1, after.succeeded - before.succeeded)).toFixed(1)),
    };
  });
}

function backlogOf(bench: Bench, name: string, load: Load, library = "mesh"): Backlog {
  return {
    key: name,
    kind: libraryNamed(library).storage,
    seed: (location) => seed(bench, { name, library, location }, load),
  };
}
