// How soon another process begins what one process enqueues, at 200 Jobs a second:
// `node bench/latency.mjs URL`. Two processes on one PostgreSQL or SQLite file, for 11 seconds.
import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import pg from "pg";
import { createScheduler } from "../dist/index.js";
import { postgresStore } from "../dist/postgres.js";
import { sqliteStore } from "../dist/sqlite.js";

const [url, role = "caller"] = process.argv.slice(2);
const EVERY_MS = 5;
const WARM_UP = 200;
const COUNT = WARM_UP + 2_000;

const pool = url.includes("://") ? new pg.Pool({ connectionString: url }) : undefined;
const waits = [];
const work = {
  note: ({ input }) => {
    waits.push(Date.now() - input);
    if (waits.length === COUNT) process.send(waits);
  },
};
if (role === "caller") await pool?.query("drop schema if exists mesh cascade");
const scheduler = createScheduler({ store: pool ? postgresStore(pool) : sqliteStore(url), work });

async function call() {
  const worker = fork(fileURLToPath(import.meta.url), [url, "worker"]);
  await once(worker, "message");
  const measured = once(worker, "message");
  const start = performance.now();
  for (let i = 0; i < COUNT; i += 1) {
    const wait = start + i * EVERY_MS - performance.now();
    if (wait > 0) await new Promise((resolve) => setTimeout(resolve, wait));
    void scheduler.enqueue({ work: "note", input: Date.now() });
  }
  const [found] = await measured;
  const startup = Math.max(...found.splice(0, WARM_UP));
  found.sort((a, b) => a - b);
  const at = (share) => found[Math.floor(found.length * share)];
  console.log(JSON.stringify({ startup, p50: at(0.5), p99: at(0.99), most: found.at(-1) }));
  worker.send("stop");
  await once(worker, "exit");
}

if (role === "caller") await call();
else {
  await scheduler.start();
  process.send("started");
  await once(process, "message");
}
await scheduler.stop();
await pool?.end();
process.exit(0);
