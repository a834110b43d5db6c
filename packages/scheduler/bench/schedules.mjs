// Many schedules: `node bench/schedules.mjs due postgres URL 10000` says how long it takes to create
// all runs of one minute, and `idle` in place of `due` what schedules cost that are not due. For
// SQLite name a file: `sqlite FILE`.
import { createScheduler } from "../dist/index.js";
import { postgresStore } from "../dist/postgres.js";
import { sqliteStore } from "../dist/sqlite.js";

const [what, kind, place, schedules = "10000"] = process.argv.slice(2);
const count = Number(schedules);
const IDLE_SECONDS = 30;
const HOUR = 3_600_000;

/** The store, with a way to send statements of one's own, and to count what it committed. */
async function openStore() {
  if (kind === "sqlite") {
    const { DatabaseSync } = await import("node:sqlite");
    const run = (text) => {
      const database = new DatabaseSync(place);
      database.exec(text);
      database.close();
    };
    const numbers = `with recursive n(i) as
      (select 1 union all select i + 1 from n where i < ${count - 1})`;
    return { store: sqliteStore(place), table: "mesh_schedules", numbers, run, end() {} };
  }
  const { default: pg } = await import("pg");
  const pool = new pg.Pool({ connectionString: place });
  await pool.query("drop schema if exists mesh cascade");
  return {
    store: postgresStore(pool),
    table: "mesh.schedules",
    numbers: `with n as (select generate_series(1, ${count - 1}) as i)`,
    run: (text) => pool.query(text),
    async commits() {
      const { rows } = await pool.query(
        "select xact_commit as count from pg_stat_database where datname = current_database()",
      );
      return Number(rows[0].count);
    },
    end: () => pool.end(),
  };
}

const { store, table, numbers, run, commits, end } = await openStore();

/** Schedules of one instant a day. The first is the library's own, the others are its copies. */
async function createAll(at) {
  const [hour, minute] = [at.getUTCHours(), at.getUTCMinutes()];
  const past = { ...store, now: () => Math.min(at.getTime() - 30_000, Date.now()) };
  const own = createScheduler({ store: past, work: { nothing() {} } });
  const jobTemplate = { work: "nothing" };
  await own.apply({ name: "copy-0", schedule: `${minute} ${hour} * * *`, jobTemplate });
  await own.stop();
  const columns = "template, base_at, wake_at, waits_for_run, runs, problem, deleted_at";
  await run(`${numbers} insert into ${table} (uid, namespace, name, state, ${columns})
    select uid || '-' || i, namespace, 'copy-' || i, replace(state, 'copy-0', 'copy-' || i),
    ${columns} from ${table}, n`);
  if (what === "idle") await run(`update ${table} set wake_at = ${at.getTime()}`);
}

const minute = Math.floor(Date.now() / 60_000) * 60_000;
await createAll(new Date(minute + (what === "idle" ? 6 * HOUR : 0)));
let created = 0;
let allCreated = () => {};
const done = new Promise((resolve) => {
  allCreated = resolve;
});
const scheduler = createScheduler({
  store,
  work: { other() {} },
  onEvent({ type }) {
    if (type === "run.created" && ++created === count) allCreated();
  },
});
const start = performance.now();
await scheduler.start();
if (what === "due") {
  await done;
  const seconds = Math.round(performance.now() - start) / 1000;
  console.log(JSON.stringify({ what, kind, schedules: count, seconds }));
} else {
  await new Promise((resolve) => setTimeout(resolve, 5_000));
  const before = { commits: await commits?.(), cpu: process.cpuUsage() };
  await new Promise((resolve) => setTimeout(resolve, IDLE_SECONDS * 1000));
  const { user, system } = process.cpuUsage(before.cpu);
  const percentOfACore = Math.round((user + system) / IDLE_SECONDS / 100) / 100;
  const aMinute = commits && Math.round(((await commits()) - before.commits) * (60 / IDLE_SECONDS));
  console.log(
    JSON.stringify({ what, kind, schedules: count, percentOfACore, commitsAMinute: aMinute }),
  );
}
await scheduler.stop();
await end();
