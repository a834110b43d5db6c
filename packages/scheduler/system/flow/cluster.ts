import type { FlowLimits } from "@mesh/concurrency";
import { expect, onTestFinished, vi } from "vitest";
import {
  createScheduler,
  defineWork,
  type EnqueuedJob,
  type JobContext,
  type JobHandlers,
  type SchedulerOptions,
} from "../../src/index.ts";
import type { Exchange } from "../../src/stores/exchange.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { intercept } from "../../test/support/intercept.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { waitUntil } from "../../test/support/time.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";

export const WAIT = { timeout: 20_000, interval: 20 };

type Job = Omit<EnqueuedJob, "work">;
type Options = Partial<Pick<SchedulerOptions, "leaseSeconds">>;

/** Jobs of one group with the ids and inputs `group-0`, `group-1` and so on. */
export const jobsOf = (group: string, length: number): Job[] =>
  Array.from({ length }, (_, i) => ({ group, id: `${group}-${i}`, input: `${group}-${i}` }));

/**
 * Schedulers with a pool and a store each, and one handler, `task`. An attempt is named by its
 * input, and runs until the test ends it.
 */
export function cluster(limits: FlowLimits, connectionString = serverUrl) {
  const { schema, admin, newPool } = postgresFixture();
  const started: string[] = [];
  const running: { name: string; end(error?: Error): void }[] = [];
  let isBlocked = (_name: string) => true;
  const handler = ({ input: name }: JobContext<string>) =>
    new Promise<void>((resolve, reject) => {
      started.push(name);
      if (!isBlocked(name)) resolve();
      else running.push({ name, end: (error) => (error ? reject(error) : resolve()) });
    });
  const finishAll = () => {
    isBlocked = () => false;
    for (const { end } of running.splice(0)) end();
  };
  const newStore = () => postgresStore(newPool({ connectionString }), { schema });
  const observed: ReturnType<typeof observeClaims>[] = [];
  const newScheduler = (options: SchedulerOptions<JobHandlers>) => {
    const scheduler = createScheduler({ onEvent() {}, ...options });
    onTestFinished(() => {
      finishAll();
      return scheduler.stop({ drainSeconds: 0 });
    });
    return scheduler;
  };
  const client = newScheduler({ store: newStore() });
  const count = async (source: string): Promise<number> =>
    (await admin.query(`select count(*)::int from ${schema}.${source}`)).rows[0].count;
  const enqueue = (jobs: readonly Job[], transaction?: unknown) =>
    client.enqueueMany(
      jobs.map((job) => ({ ...job, work: "task" })),
      { transaction },
    );
  const names = () => running.map(({ name }) => name).sort();
  return {
    schema,
    admin,
    client,
    started,
    count,
    enqueue,
    finishAll,
    running: names,
    /** Lets the other attempts succeed as soon as they start. */
    blockOnly(pattern: RegExp) {
      isBlocked = (name) => pattern.test(name);
    },
    /** Ends the oldest attempt with this name. */
    finish(name: string, error?: Error) {
      expect(names()).toContain(name);
      const index = running.findIndex((attempt) => attempt.name === name);
      running.splice(index, 1)[0]?.end(error);
    },
    async start(length: number, { leaseSeconds, ...changed }: Options & FlowLimits = {}) {
      const work = { task: defineWork({ ...limits, ...changed, handler }) };
      const added = Array.from({ length }, () => observeClaims(newStore()));
      await Promise.all(
        added.map(({ store }) => newScheduler({ store, work, leaseSeconds }).start()),
      );
      observed.push(...added);
    },
    /** Waits for exactly these attempts, and gives each worker a claim to start one too many. */
    async expectRunning(...expected: string[]) {
      await expect.poll(names, WAIT).toEqual(expected);
      await Promise.all(observed.map(({ claimAgain }) => claimAgain()));
      expect(names()).toEqual(expected);
    },
    succeeded: (total: number) =>
      expect.poll(() => count("jobs where status = 'succeeded'"), WAIT).toBe(total),
    /** Pauses for a second, and returns until when. A call that takes longer is refused. */
    pauseBriefly: (options: { group?: string; reason?: string }) =>
      vi.waitFor(async () => {
        const until = new Date(Date.now() + 1_000);
        await client.pauseWork("task", { ...options, until });
        return until;
      }, WAIT),
    /** Opens a caller's transaction. */
    async begin() {
      await client.workers();
      const transaction = await newPool({ connectionString }).connect();
      onTestFinished(() => transaction.release(true));
      await transaction.query("begin");
      return transaction;
    },
  };
}

/** A store for one worker. `claimAgain` wakes it, and resolves after a claim that began later. */
function observeClaims(own: InternalStore) {
  const listeners = new Set<Parameters<InternalStore["onNews"]>[0]>();
  let begun = 0;
  let latestEnded = 0;
  const exchange: Exchange = async (request) => {
    const serial = ++begun;
    const result = await own.exchange(request);
    if (request.queues.length > 0) latestEnded = Math.max(latestEnded, serial);
    return result;
  };
  const onNews: InternalStore["onNews"] = (listener) => {
    listeners.add(listener);
    return own.onNews(listener);
  };
  const store: InternalStore = intercept(own, { onNews, exchange });
  return {
    store,
    claimAgain(): Promise<void> {
      const before = begun;
      for (const listener of listeners) listener("jobs", ["task"]);
      return waitUntil(() => latestEnded > before, "another claim");
    },
  };
}

/** The most first attempts that started within `ms` of each other, by the database clock. */
export async function busiestWindow(
  { admin, schema }: Pick<ReturnType<typeof postgresFixture>, "admin" | "schema">,
  ms: number,
): Promise<number> {
  const text = `select started_at from ${schema}.job_view`;
  const times = (await admin.query(text)).rows.map((row) => row.started_at.getTime());
  return Math.max(
    ...times.map((from) => times.filter((at) => at >= from && at < from + ms).length),
  );
}
