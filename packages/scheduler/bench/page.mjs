// How long the page's questions take with 10 000 schedules and 1 000 000 runs.
// `node bench/page.mjs FILE` fills a new SQLite file and prints the times; it stops by itself.
import { DatabaseSync } from "node:sqlite";
import { createScheduler } from "../dist/index.js";
import { sqliteStore } from "../dist/sqlite.js";

const [file] = process.argv.slice(2);
const [SCHEDULES, RUNS, JOBS] = [10_000, 100, 3];
const HOUR = 3_600_000;

const scheduler = createScheduler({
  store: sqliteStore(file),
  work: { nothing: () => {} },
  authorize: () => true,
});
for (let i = 0; i < SCHEDULES; i += 1) {
  const jobTemplate = { work: "nothing" };
  await scheduler.apply({ name: `job-${i}`, schedule: `${i % 60} * * * *`, jobTemplate });
}
await scheduler.start();
const { jobId } = await new Promise((resolve) => {
  const ended = scheduler.trigger("job-0").then((id) => ({ jobId: id }));
  setTimeout(() => resolve(ended), 1_000);
});
await scheduler.stop();

// One run in a hundred has failed; the newest of each schedule still have their Jobs.
const database = new DatabaseSync(file);
const last = Math.floor(Date.now() / HOUR) * HOUR;
const each = `with recursive n(n) as (select 1 union all select n + 1 from n where n < ?)`;
database
  .prepare(
    `insert into mesh_ledger (schedule_uid, last_at, origin, first_at, count, count_is_exact,
        outcome, reason, decided_at, job_id, final_status, final_exit_code)
      ${each} select uid, ${last} - n * ${HOUR}, 'schedule', ${last} - n * ${HOUR}, 1, 1,
        'create', 'due', ${last} - n * ${HOUR}, name || '-' || n,
        case when abs(random()) % 100 = 0 then 'failed' else 'succeeded' end, 0
      from mesh_schedules cross join n`,
  )
  .run(RUNS);
database
  .prepare(
    `insert into mesh_jobs (namespace, id, version, work, status, spec, created_at, ended_at,
        history, schedule_uid, run)
      ${each} select j.namespace, s.name || '-' || n, j.version, j.work, j.status, j.spec,
        ${last} - n * ${HOUR}, ${last} - n * ${HOUR} + 1000, j.history, s.uid, j.run
      from mesh_schedules s cross join n cross join mesh_jobs j where j.id = '${jobId}'`,
  )
  .run(JOBS);
const { runs } = database.prepare("select count(*) as runs from mesh_ledger").get();
database.close();

const again = createScheduler({ store: sqliteStore(file), authorize: () => true });
const ask = async (path) => {
  const start = performance.now();
  const answer = await again.handler(new Request(`http://localhost/api/${path}`));
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${path}: ${text}`);
  return { ms: Math.round((performance.now() - start) * 10) / 10, text };
};
const { text } = await ask("schedules?limit=30");
const uids = JSON.parse(text).map(({ uid }) => uid);
const span = `from=${new Date(last - 24 * HOUR).toISOString()}&to=${new Date(last).toISOString()}`;
const questions = {
  "what needs a person": "attention",
  "the first thousand schedules": "schedules?limit=1000",
  "what thirty of them did in a day": `strips?uid=${uids.join(",")}&${span}&steps=200`,
  "what all of them did in a day": `strips?${span}&steps=200`,
  "the newest hundred runs": "runs?limit=100",
  "the newest that failed": "runs?only=failed&limit=100",
  "the newest hundred Jobs": "jobs?limit=100",
};
const times = {};
for (const [what, path] of Object.entries(questions)) times[what] = (await ask(path)).ms;
await again.stop();
console.log(JSON.stringify({ schedules: SCHEDULES, runs, ms: times }, undefined, 2));
