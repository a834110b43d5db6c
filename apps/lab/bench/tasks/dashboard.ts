import { setTimeout as sleep } from "node:timers/promises";
import type { JobContext, JobHandlers, Scheduler, SchedulerOptions } from "@mesh/scheduler";
import type { Sample } from "../base/stopwatch.ts";
import type { Target } from "../libraries/library.ts";
import { BULK_SIZE, forEachIndex, jobAt } from "../libraries/load.ts";
import { openScheduler } from "../libraries/mesh.ts";

export const OVERVIEW = [
  "queue/overview",
  "queue/activity?range=week",
  "queue/failures?maxJobs=500",
  "queue/retries?maxJobs=500",
];
const list = (filter: string, totals = ""): readonly string[] => [
  `queue/jobs?limit=50&${filter}`,
  `queue/totals?${totals}`,
];

/** The requests of each view, which a browser sends together. */
export const VIEWS: Readonly<Record<string, readonly string[]>> = {
  overview: OVERVIEW,
  "queued Jobs": [...list("status=pending"), "queue/retries"],
  "failed Jobs, grouped by error": [...list("status=failed"), "queue/failures"],
  "Jobs of the large group": list("group=acme", "group=acme"),
  "a handler with one old Job": list("work=rare", "work=rare"),
  "one step of a search": ["queue/jobs?limit=50&search=nobody"],
  "a Job that waits": ["queue/jobs/waiting"],
  workers: ["workers"],
  schedules: ["schedules", "attention", "queue/overview"],
};

const HOUR = 3_600_000;

function fail({ input }: JobContext<{ index: number }>): never {
  throw new Error(`order ${input.index} failed: HTTP ${500 + (input.index % 3)}`);
}

const WORK: JobHandlers = {
  work0() {},
  work1() {},
  charge: fail,
  webhook: fail,
  sync: { concurrency: { perGroup: 2 }, handler() {} },
};

function open(
  target: Target,
  options: Omit<SchedulerOptions<JobHandlers>, "store">,
  now?: () => number,
): Promise<Scheduler> {
  return openScheduler(target, { authorize: () => true, onEvent() {}, ...options }, now);
}

function enqueue(
  scheduler: Scheduler,
  count: number,
  fieldsOf: (index: number) => object,
): Promise<void> {
  return forEachIndex(count / BULK_SIZE, 1, (batch) => {
    const indexes = Array.from({ length: BULK_SIZE }, (_, i) => batch * BULK_SIZE + i);
    return scheduler.enqueueMany(
      indexes.map((i) => ({ ...jobAt(i, { handlers: 2 }), ...fieldsOf(i) })),
    );
  });
}

/** Runs half of the Jobs over six days of the store's clock, and leaves the others queued. */
export async function seedIncident(target: Target, jobs: number): Promise<Sample> {
  let hoursAgo = 144;
  const scheduler = await open(target, { work: WORK }, () => Date.now() - hoursAgo * HOUR);
  await scheduler.enqueue({ work: "rare" });
  for (let left = jobs * 0.48; left > 0; left -= 4 * BULK_SIZE) {
    await enqueue(scheduler, 4 * BULK_SIZE, () => ({}));
    await scheduler.runDue({ concurrency: 200 });
    hoursAgo = Math.max(0, hoursAgo - 1);
  }
  hoursAgo = 0;
  const backoff = { kind: "Constant", delaySeconds: 36_000 };
  await enqueue(scheduler, jobs * 0.02, () => ({ work: "charge", backoffLimit: 0 }));
  await enqueue(scheduler, jobs * 0.01, () => ({ work: "webhook", backoffLimit: 3, backoff }));
  await scheduler.runDue({ concurrency: 200 });
  await enqueue(scheduler, jobs * 0.49, (i) => ({
    work: "sync",
    group: i % 5 ? "acme" : `tenant-${i}`,
  }));
  await scheduler.enqueue({ work: "sync", group: "acme", id: "waiting" });
  await scheduler.stop();
  return {};
}

/** Returns the body of each path. */
async function load({ handler }: Scheduler, paths: readonly string[]): Promise<readonly string[]> {
  const fetchOne = async (path: string): Promise<string> => {
    const response = await handler(new Request(`http://localhost/api/${path}`));
    const body = await response.text();
    if (!response.ok) throw new Error(`${path}: ${body}`);
    return body;
  };
  return Promise.all([...paths, "about"].map(fetchOne));
}

/** The milliseconds of each view. A new scheduler has nothing cached. */
export async function timeViews(target: Target): Promise<Sample> {
  const sample: Record<string, number> = {};
  for (const [name, paths] of Object.entries(VIEWS)) {
    const scheduler = await open(target, {});
    await load(scheduler, []);
    const startedAt = performance.now();
    await load(scheduler, paths);
    sample[name] = Math.ceil(performance.now() - startedAt);
    await scheduler.stop();
  }
  return sample;
}

/**
 * What an open overview costs a worker in the same process. Whole drains differ by far more than
 * that, so this measures the time that one refresh takes from the worker, and then how often an
 * open overview is refreshed.
 */
export async function drainWatched(target: Target, jobs: number): Promise<Sample> {
  let succeeded = 0;
  const scheduler = await open(target, {
    work: { work0() {}, work1() {} },
    onEvent({ type }) {
      if (type === "job.succeeded") succeeded += 1;
    },
  });
  await enqueue(scheduler, jobs, () => ({}));
  await scheduler.start({ concurrency: 200 });
  await sleep(WINDOW_MS);
  const { perSecond, lostMs } = await compareWindows(scheduler, () => succeeded, jobs * 0.6);
  if (succeeded === jobs) throw new Error("the backlog ran out too soon; use a larger --history");
  const intervalMs = await watch(scheduler, () => succeeded === jobs);
  return {
    perSecond: Math.round(perSecond),
    lostMs: Math.round(lostMs),
    intervalSeconds: Number((intervalMs / 1000).toFixed(1)),
    costPercent: Number(((100 * lostMs) / intervalMs).toFixed(1)),
  };
}

const WINDOW_MS = 1_000;

/** Alternates windows with and without a refresh, until `until` Jobs have succeeded. */
async function compareWindows(
  scheduler: Scheduler,
  countSucceeded: () => number,
  until: number,
): Promise<{ readonly perSecond: number; readonly lostMs: number }> {
  const [plain, refreshed] = [
    { jobs: 0, ms: 0 },
    { jobs: 0, ms: 0 },
  ];
  let pairs = 0;
  do {
    for (const total of pairs % 2 === 0 ? [plain, refreshed] : [refreshed, plain]) {
      await clearCache(scheduler);
      const [before, startedAt] = [countSucceeded(), performance.now()];
      await Promise.all([sleep(WINDOW_MS), total === refreshed && load(scheduler, OVERVIEW)]);
      total.jobs += countSucceeded() - before;
      total.ms += performance.now() - startedAt;
    }
    pairs += 1;
  } while (countSucceeded() < until);
  const perMs = plain.jobs / plain.ms;
  return { perSecond: perMs * 1000, lostMs: (refreshed.ms - refreshed.jobs / perMs) / pairs };
}

/** Any action clears the cache, even a dry run. */
async function clearCache({ handler }: Scheduler): Promise<void> {
  const url = "http://localhost/api/queue/retry?status=failed&work=none&dryRun=true";
  const headers = { "content-type": "application/json" };
  const response = await handler(new Request(url, { method: "POST", headers }));
  if (!response.ok) throw new Error(await response.text());
}

/** Reloads at each live update, as a browser does. Returns the mean time between refreshes. */
async function watch(scheduler: Scheduler, isOver: () => boolean): Promise<number> {
  const { body } = await scheduler.handler(new Request("http://localhost/api/live"));
  const startedAt = performance.now();
  const overviews = new Set<string | undefined>();
  for await (const _ of body ?? []) {
    overviews.add((await load(scheduler, OVERVIEW))[0]);
    if (isOver()) break;
  }
  return (performance.now() - startedAt) / overviews.size;
}
