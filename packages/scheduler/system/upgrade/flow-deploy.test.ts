import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { type Entry, flowViolations } from "../../chaos/flow-laws.ts";
import { ROUTINES_VERSION } from "../../src/stores/postgres/migrations/routines.ts";
import { freshDatabase } from "../fresh-database.ts";
import { LIMITS } from "./flow-limits.ts";
import { buildReleases, type Release, ROLLING_RELEASES } from "./releases.ts";

const builds = await Promise.all(
  ROLLING_RELEASES.map(async (commit) => ({
    commit,
    ...(await buildReleases(commit, ["flow-service"])),
  })),
);
const WAIT = { timeout: 90_000, interval: 50 };
/** Each process estimates the database clock. */
const CLOCK_ERROR_MS = 100;
/** The least that each process and handler runs in each step of the deploy. */
const MIN_JOBS = 4;

type Logged = (Entry | { readonly type: "started" | "problem" }) & { readonly by: string };

/** An empty database, and the processes on it. */
async function deployment(scratch: string) {
  const url = await freshDatabase();
  const pool = new pg.Pool({ connectionString: url });
  onTestFinished(() => pool.end());
  const file = join(scratch, randomUUID());
  writeFileSync(file, "");
  const journal = (): Logged[] =>
    readFileSync(file, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  return {
    pool,
    journal,
    attempts: () => journal().filter((entry) => entry.type === "attempt.start"),
    count: async (source: string): Promise<number> =>
      (await pool.query(`select count(*)::int from ${source}`)).rows[0].count,
    /** Replacing a function changes its `xmin`, even if the text is the same. */
    async routines() {
      const { rows } = await pool.query(`select proname as name, xmin::text from pg_proc
        where pronamespace = 'mesh'::regnamespace order by oid`);
      return rows;
    },
    /** The versions of the functions that the triggers call, with null for none. */
    async triggerVersions() {
      const { rows } = await pool.query(`
        select distinct substring(prosrc from 'routines version ([0-9]+)')::int as version
        from pg_trigger join pg_proc on pg_proc.oid = tgfoid
        where pronamespace = 'mesh'::regnamespace`);
      return rows.map(({ version }) => version);
    },
    clientOf(release: Release) {
      const client = release.createScheduler({ store: release.postgresStore(pool) });
      onTestFinished(() => client.stop());
      return client;
    },
    async start(release: Release, name: string, ...mode: string[]) {
      const service = release.spawn("flow-service", url, file, name, ...mode);
      const isStarted = () => journal().some(({ type, by }) => type === "started" && by === name);
      await expect.poll(isStarted, WAIT).toBe(true);
      return service;
    },
  };
}

describe.each(builds)("beside $commit", ({ previous, current, scratch }) => {
  const RELEASES = { "that release": previous, "the work tree": current };

  it.each(["that release", "the work tree"] as const)(
    "limits, order and pauses hold through a deploy and a rollback, on a schema of %s",
    async (creator) => {
      const { pool, journal, attempts, count, routines, triggerVersions, clientOf, start } =
        await deployment(scratch);
      const [oldClient, newClient] = [clientOf(previous), clientOf(current)];
      const sent: Entry[] = [];
      let sequence = 0;
      /** Both releases add to one ordered group, one debounce key and the paused group. */
      const enqueueShared = async () => {
        for (const client of [oldClient, newClient]) {
          sequence += 1;
          const priority = (sequence * 3) % 5;
          const jobs = await client.enqueueMany([
            { work: "ordered", group: "shared", priority, input: { group: "shared", sequence } },
            {
              work: "ranked",
              group: "paused",
              priority,
              input: { group: "paused", priority, sequence },
            },
          ]);
          const input = { debounceKey: "shared", sequence };
          const debounce = { key: "shared", seconds: 0.02, maxSeconds: 0.05 };
          await client.enqueue({ work: "debounced", input, debounce });
          sent.push({ type: "enqueued", runs: jobs.map(({ id }) => id), pid: process.pid });
          sent.push({ type: "debounced", ...input, pid: process.pid });
        }
      };
      /** Waits until each of the processes, and each busy handler, has run some more Jobs. */
      const workTogether = async (...names: string[]) => {
        const before = attempts().length;
        const missing = () => {
          const seen = attempts().slice(before);
          return [...names, "limited", "ordered", "metered", "debounced"].filter(
            (name) => seen.filter(({ by, work }) => by === name || work === name).length < MIN_JOBS,
          );
        };
        for (let round = 0; round < 3; round += 1) await enqueueShared();
        await expect.poll(missing, WAIT).toEqual([]);
      };
      const paused = () => attempts().filter(({ group }) => group === "paused");

      // The first call creates the schema.
      await clientOf(RELEASES[creator]).pauseWork("ranked", { group: "paused" });
      const old = await start(previous, "old");
      const fresh = await start(current, "new");
      await workTogether("old", "new");
      expect(await old.kill("SIGTERM")).toBe(0);
      await workTogether("new");
      const installed = await routines();
      const restarted = await start(previous, "restarted");
      await workTogether("new", "restarted");
      expect(await routines()).toEqual(installed);
      expect(await triggerVersions()).toEqual([ROUTINES_VERSION]);
      expect(paused()).toEqual([]);
      await oldClient.resumeWork("ranked", { group: "paused" });
      await expect.poll(paused, WAIT).toHaveLength(sequence);

      // The last process to stop may leave a debounced Job, which an idle worker finishes.
      const exits = await Promise.all([fresh, restarted].map((service) => service.kill("SIGTERM")));
      expect(exits).toEqual([0, 0]);
      await start(previous, "last", "idle");
      await expect.poll(() => count("mesh.jobs where status <> 'succeeded'"), WAIT).toBe(0);

      expect(journal().filter(({ type }) => type === "problem")).toEqual([]);
      expect(flowViolations([...(journal() as Entry[]), ...sent], LIMITS)).toEqual([]);
      const runs = attempts().map(({ run }) => run);
      expect([new Set(runs).size, await count("mesh.jobs")]).toEqual([runs.length, runs.length]);
      for (const client of [oldClient, newClient]) {
        const counts = Object.values(await client.counts());
        const total = (status: "pending" | "running" | "succeeded"): number =>
          counts.reduce((sum, ofHandler) => sum + ofHandler[status], 0);
        expect([total("pending"), total("running"), total("succeeded")]).toEqual([
          0,
          0,
          runs.length,
        ]);
      }
      const ranks = paused() as unknown as { priority: number; sequence: number }[];
      expect(ranks).toEqual(
        ranks.toSorted((a, b) => b.priority - a.priority || a.sequence - b.sequence),
      );
      const { rows } = await pool.query("select claimed_at from mesh.jobs where work = 'metered'");
      const claims = rows.map((row) => Number(row.claimed_at));
      const { starts, perSeconds } = LIMITS.metered.rateLimit;
      const inWindow = (from: number) =>
        claims.filter((at) => at >= from && at < from + perSeconds * 1000 - CLOCK_ERROR_MS).length;
      expect(Math.max(...claims.map(inWindow))).toBeLessThanOrEqual(starts);
    },
  );

  it.each([
    ["that release", "that release"],
    ["that release", "the work tree"],
  ] as const)(
    "workers of %s and %s resolve the dependencies of both releases",
    async (...names) => {
      const { journal, attempts, count, clientOf, start } = await deployment(scratch);
      const [oldClient, newClient] = [clientOf(previous), clientOf(current)];
      // Opening a store upgrades the schema, so every worker meets the new triggers.
      for (const client of [oldClient, newClient]) await client.queues();
      await Promise.all(names.map((name, i) => start(RELEASES[name], `worker-${i}`, "idle")));
      const position = (type: string, id: string) =>
        journal().findIndex((entry) => entry.type === type && "run" in entry && entry.run === id);

      for (const [producer, other] of [
        [oldClient, newClient],
        [newClient, oldClient],
      ] as const) {
        // The pause keeps the first Job unfinished until the others depend on it.
        await other.pauseWork("ranked");
        const first = await other.enqueue({ work: "ranked", input: {} });
        const second = await producer.enqueue({
          work: "limited",
          group: "tenant",
          input: {},
          after: [first.id],
        });
        const third = await producer.enqueue({
          work: "ordered",
          input: {},
          after: [first.id, second.id],
        });
        await other.resumeWork("ranked");
        await expect.poll(() => count("mesh.jobs where status <> 'succeeded'"), WAIT).toBe(0);
        const positions = [first, second, third].flatMap(({ id }) => [
          position("attempt.start", id),
          position("attempt.end", id),
        ]);
        expect(positions).not.toContain(-1);
        expect(positions).toEqual(positions.toSorted((a, b) => a - b));
      }
      expect(attempts()).toHaveLength(6);
      expect(journal().filter(({ type }) => type === "problem")).toEqual([]);
    },
  );
});
