import { createHash } from "node:crypto";
import { copyFileSync, readFileSync, statSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import type { RemoteJobs } from "../../src/control-plane/remote-jobs.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { query } from "../../src/stores/sqlite/statement.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { internalOf, type Store } from "../../src/stores/store.ts";
import { fixture } from "../../test/contracts/released-store.ts";
import { WRITTEN_AT } from "../../test/fixtures/e67ec33/read.ts";
import { claimJobs } from "../../test/support/claims.ts";
import { databaseOf, remoteJobsOf } from "../../test/support/internal-stores.ts";
import { newFile } from "../../test/support/sqlite.ts";
import { freshDatabase } from "../fresh-database.ts";
import { buildRelease, buildWorkTree, type Release } from "./releases.ts";

const previous = await buildRelease("e67ec33");
const current = await buildWorkTree(["open-store"]);
const JOBS = 1_000_000;
/** Each Job of the fixture is copied this often. Waiting and succeeded Jobs make up the rest. */
const COPIES = 1_000;
const now = () => WRITTEN_AT;

const COLUMNS = `namespace, id, version, work, status, spec, created_at, wake_at, worker,
  claimed_at, ended_at, history, schedule_uid, run`;
/** The meanings of the old `due_at`, and the columns that have them now. */
/** The values of `due_at` that marked a Job on a remote worker in the first formats. */
const [ASSIGNED, STOPPING] = [8.64e15, 8.64e15 - 1];
const BEFORE = `${COLUMNS}, case when worker is null then due_at end,
  case when worker is not null and due_at < ${STOPPING} then due_at end,
  case due_at when ${ASSIGNED} then 'run' when ${STOPPING} then 'stop' end`;
const AFTER = `${COLUMNS}, case when worker is null then due_at end, lease_expires_at, remote_state`;

async function postgres() {
  const location = await freshDatabase();
  const pool = new pg.Pool({ connectionString: location });
  onTestFinished(() => pool.end());
  await pool.query(`${readFileSync(fixture("postgres.sql"), "utf8")}; reset all`);
  const run = async (sql: string) => (await pool.query(sql)).rows;
  const indexBuilds = `select from pg_stat_progress_create_index
    where datname = current_database() and command = 'CREATE INDEX CONCURRENTLY'`;
  return {
    location,
    jobs: "mesh.jobs",
    listLastIndex: "select from pg_class where relname = 'jobs_requeued'",
    run,
    store: (release: Release) => release.postgresStore(pool, { now }),
    checksum: (columns: string) =>
      run(`select sum(hashtextextended(row(${columns})::text, 0)) from mesh.jobs`),
    isHalfway: async () => (await run(indexBuilds)).length > 0,
  };
}

async function sqlite() {
  const location = newFile();
  copyFileSync(fixture("sqlite.db"), location);
  async function run(sql: string) {
    const connection = new DatabaseSync(location);
    try {
      connection.exec("pragma synchronous = off; pragma cache_size = -200000");
      return query(connection, sql);
    } finally {
      connection.close();
    }
  }
  return {
    location,
    jobs: "mesh_jobs",
    listLastIndex: "select 1 from sqlite_master where name = 'mesh_jobs_requeued'",
    run,
    store: (release: Release) => release.sqliteStore(location, { now }),
    async checksum(columns: string) {
      const hash = createHash("sha1");
      for (let after = 0; ; after += 20_000) {
        const [chunk] =
          await run(`select cast(group_concat(json_array(${columns})) as blob) as bytes
          from mesh_jobs where rowid > ${after} and rowid <= ${after + 20_000}`);
        if (!chunk?.bytes) return { after, digest: hash.digest("hex") };
        hash.update(chunk.bytes as Uint8Array);
      }
    },
    // Uncommitted pages have spilled into the write-ahead log.
    isHalfway: async () =>
      (statSync(`${location}-wal`, { throwIfNoEntry: false })?.size ?? 0) > 1e5,
  };
}

async function withStore<T>(given: Store, use: (store: InternalStore) => Promise<T>): Promise<T> {
  const store = internalOf(given);
  await store.open();
  return use(store).finally(() => store.close());
}

/** Adds the two states that the fixture lacks, and returns all Jobs. */
async function addAssignments(store: InternalStore) {
  const scheduler = previous.createScheduler({ store });
  for (const id of ["assigned", "stopping"]) await scheduler.enqueue({ id, work: "container" });
  // The store is of an older release, which assigns Jobs itself.
  await (store as unknown as { placeJobs: RemoteJobs["place"] }).placeJobs(
    { works: ["container"], limit: 2 },
    (jobs) => jobs.map((job) => ({ job, worker: "node" })),
  );
  await scheduler.cancel("stopping");
  await scheduler.stop();
  return store.listJobs({ limit: 1000 });
}

/** Copies Jobs into numbered namespaces. */
const copySql = (jobs: string, prefix: string, copies: number, condition: string) => `
  with recursive numbers (n) as (select 1 union all select n + 1 from numbers where n < ${copies}),
    originals as materialized (select * from ${jobs} where namespace = 'default' and ${condition})
  insert into ${jobs} (${COLUMNS}, due_at)
  select '${prefix}' || (n + ${JOBS}), id, version, work, status, spec, created_at, wake_at, worker,
    claimed_at, ended_at,
    replace(history, '"namespace":"default"', '"namespace":"${prefix}' || (n + ${JOBS}) || '"'),
    schedule_uid, run, due_at
  from numbers cross join originals`;

it.each([
  ["PostgreSQL", postgres],
  ["SQLite", sqlite],
] as const)(
  "1 000 000 Jobs on %s migrate whole after a migration was killed",
  async (name, create) => {
    const { location, jobs, listLastIndex, run, store, checksum, isHalfway } = await create();
    const count = async () => Number((await run(`select count(*) as n from ${jobs}`))[0]?.n);
    const originals = await withStore(store(previous), addAssignments);
    await run(copySql(jobs, "every", COPIES, "true"));
    await run(copySql(jobs, "queued", 300_000, "id = 'pending'"));
    await run(copySql(jobs, "succeeded", JOBS - (await count()), "id = 'succeeded'"));
    const before = await checksum(BEFORE);

    const killed = current.spawn("open-store", location);
    await expect.poll(isHalfway, { timeout: 120_000, interval: 5 }).toBe(true);
    expect(await killed.kill("SIGKILL")).toBe("SIGKILL");
    expect(await run(listLastIndex)).toEqual([]);
    // PostgreSQL has committed the new columns, and SQLite nothing.
    expect(await checksum(name === "SQLite" ? BEFORE : AFTER)).toEqual(before);

    const startedAt = performance.now();
    expect(await current.spawn("open-store", location).exited).toBe(0);
    console.info(`${name}: migrated in ${Math.round(performance.now() - startedAt)} ms`);
    expect(await run(listLastIndex)).toHaveLength(1);
    expect(await count()).toBe(JOBS);
    expect(await checksum(AFTER)).toEqual(before);

    await withStore(store(current), async (migrated) => {
      for (const job of originals) {
        // The earlier release has another name for `facts`, and other meanings for these two times.
        const { run: facts, ...rest } = job as JobRecord & { run?: string };
        const same = Object.entries(rest).filter(([field]) => !/^(due|wake)At$/.test(field));
        const [loaded] = await migrated.loadJobs([job]);
        expect(loaded).toMatchObject({ ...Object.fromEntries(same), facts });
        if (loaded?.phase === "queued") expect(loaded.dueAt).toBe(job.dueAt);
      }
      expect(await remoteJobsOf(migrated).list("node", "stopping")).toHaveLength(COPIES + 1);
      // Thousands of Jobs share each due time, and no claim may step over one of them.
      const claim = { works: ["remote"], worker: "new", limit: 500, leaseMs: 1_000 };
      const oldest = `select count(*) as n from ${jobs} where work = 'remote' and worker is null
      and due_at = ${originals.find(({ id }) => id === "pending")?.dueAt}`;
      const waiting = async () => Number((await databaseOf(migrated).exec(oldest, []))?.[0]?.n);
      const backlog = await waiting();
      for (let i = 0; i < 4; i += 1) await claimJobs(migrated, claim);
      expect(await waiting()).toBe(backlog - 4 * claim.limit);
    });
  },
);
