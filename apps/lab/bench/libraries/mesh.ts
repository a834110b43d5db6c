import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type {
  FlowLimits,
  HandlerContext,
  JobHandlers,
  Scheduler,
  SchedulerOptions,
  Store,
} from "@mesh/scheduler";
import pg from "pg";
import {
  type FlowLoad,
  isEmpty,
  isPostgres,
  type Job,
  type Library,
  PLANNED_FAILURE,
  type Setup,
  STEADY_POOL_SIZE,
  type Target,
} from "./library.ts";

/** Older builds have no `enqueueMany`. */
type AnyBuild = Pick<Scheduler, "enqueue" | "start" | "counts"> & {
  enqueueMany?(jobs: readonly Job[]): Promise<unknown>;
};

const DAILY = { starts: 1, perSeconds: 86_400 };

/** The open PostgreSQL connections of the stores in this process. */
const connections = new Set<pg.PoolClient>();

export const mesh: Library = {
  title: "Mesh",
  storage: "postgres",
  // A `prefetch` of 0 leaves the option out.
  settings: { poolSize: 10, steadyPoolSize: STEADY_POOL_SIZE, prefetch: 0 },
  async open(setup) {
    let succeeded = 0;
    let parent = async (_: HandlerContext): Promise<void> => {};
    const scheduler = await openScheduler(setup, {
      work: {
        ...workOf(setup),
        ...(setup.load.hasParent && { parent: (context: HandlerContext) => parent(context) }),
      },
      onEvent(event) {
        if (event.type === "job.succeeded") succeeded += 1;
        else if (event.type !== "job.snoozed" && !event.message.includes(PLANNED_FAILURE))
          console.error(`${event.type}: ${event.message}`);
      },
    });
    const enqueue = (job: Job): Promise<unknown> => scheduler.enqueue(job);
    const enqueueMany = (jobs: readonly Job[]): Promise<unknown> =>
      scheduler.enqueueMany?.(jobs) ?? Promise.all(jobs.map(enqueue));
    return {
      enqueue: setup.load.isFromSql ? sqlEnqueue(setup) : enqueue,
      enqueueMany: setup.load.failEvery
        ? (jobs) => enqueueMany(jobs.map((job) => ({ ...job, backoffLimit: 1 })))
        : enqueueMany,
      runParent: (jobs) =>
        new Promise((resolve, reject) => {
          parent = async ({ children }) =>
            resolve(
              (await children("parts", jobs as readonly Pick<Job, "work">[])).map(
                ({ result }) => result,
              ),
            );
          scheduler.enqueue({ work: "parent" }).catch(reject);
        }),
      start: (concurrency, { prefetch = setup.settings.prefetch || undefined } = {}) =>
        scheduler.start({ concurrency, ...(prefetch !== undefined && { prefetch }) }),
      async countSucceeded() {
        const counts = Object.values(await scheduler.counts());
        return counts.reduce((sum, { succeeded }) => sum + succeeded, 0);
      },
      // PostgreSQL 14 and earlier lack the function, and publish twice a second.
      flushStatistics: () =>
        Promise.allSettled(
          [...connections].map((client) => client.query("select pg_stat_force_next_flush()")),
        ),
      async isDrained(count) {
        // The query may scan every finished Job, so it only confirms what the events report.
        if (succeeded < count) return false;
        if (!isPostgres(setup.location)) return true;
        return isEmpty(setup.observer, "select from mesh.jobs where status <> 'succeeded'");
      },
    };
  },
};

/** Calls `mesh.enqueue` as a service without the library would. */
function sqlEnqueue({ location, settings }: Target): (job: Job) => Promise<unknown> {
  const pool = new pg.Pool({ connectionString: location, max: settings.poolSize });
  return ({ work, input, ...options }) =>
    pool.query("select mesh.enqueue($1, $2, $3)", [work, input, options]);
}

export const meshSqlite: Library = {
  ...mesh,
  storage: "sqlite",
  settings: {},
};

/** A definition is a plain object: `defineWork` only infers its types. */
export function workOf({ handlers, load }: Pick<Setup, "handlers" | "load">): JobHandlers {
  const limits = limitsOf(load);
  const work = Object.entries(handlers).map(([name, run]) => {
    const handler = ({ input, attempt }: HandlerContext<Job["input"]>): Promise<unknown> =>
      run(input, attempt);
    return [name, limits || load.storesResults ? { handler, ...limits } : handler];
  });
  const { count = 0, isRateLimited = false } = load.blockedHandlers ?? {};
  for (let index = 0; index < count; index += 1) {
    work.push([
      blockedWork(index),
      { handler: async () => {}, ...(isRateLimited && { rateLimit: DAILY }) },
    ]);
  }
  return Object.fromEntries(work);
}

export function blockedWork(index: number): string {
  return `blocked${index}`;
}

function limitsOf({
  groups,
  isOrdered,
  isRateLimited,
  globalLimit,
}: FlowLoad): FlowLimits | undefined {
  if (isRateLimited) return { rateLimit: { ...DAILY, perGroup: true } };
  if (isOrdered) return { ordered: true };
  if (groups) return { concurrency: { perGroup: groups.limit } };
  return globalLimit ? { concurrency: { global: globalLimit } } : undefined;
}

/** Returns a scheduler of the selected build, with its store migrated. */
export async function openScheduler(
  target: Target,
  options: Omit<SchedulerOptions<JobHandlers>, "store">,
  now?: () => number,
): Promise<AnyBuild> {
  const entry: typeof import("@mesh/scheduler") = await import(entryUrl(target, "index"));
  const scheduler = entry.createScheduler({ ...options, store: await openStore(target, now) });
  await scheduler.schedules();
  return scheduler;
}

async function openStore(target: Target, now?: () => number): Promise<Store> {
  if (!isPostgres(target.location)) {
    const { sqliteStore } = await import(entryUrl(target, "sqlite"));
    return sqliteStore(target.location, { now });
  }
  const { postgresStore } = await import(entryUrl(target, "postgres"));
  const pool = new pg.Pool({ connectionString: target.location, max: target.settings.poolSize });
  pool.on("connect", (client) => connections.add(client));
  pool.on("remove", (client) => connections.delete(client));
  return postgresStore(pool, { now });
}

function entryUrl({ meshFolder }: Target, entry: string): string {
  return pathToFileURL(join(meshFolder, `packages/scheduler/dist/${entry}.js`)).href;
}
