import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { temporaryFolder } from "../test/support/examples.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

/** The inputs of the failed Jobs alone exceed the heap, for the dashboard and the bulk calls. */
const [JOBS, FAILED] = [110, 100];

const program = (store: string) => `
  import { createScheduler } from "@mesh/scheduler";
  import { postgresStore } from "@mesh/scheduler/postgres";
  import { sqliteStore } from "@mesh/scheduler/sqlite";
  import pg from "pg";
  const pool = new pg.Pool({ connectionString: ${JSON.stringify(serverUrl)} });
  const open = (options) => createScheduler({ store: ${store}, authorize: () => true, ...options });
  const web = open({ maxInputBytes: 5 * 2 ** 20 });
  const ids = Array.from({ length: 2 ** 22 / 39 }, (_, i) => String(i).padStart(36, "asset-"));
  for (let n = 0; n < ${JOBS}; n++) await web.enqueue({ work: "scan", input: { n, ids } });
  const seen = new Set();
  let resolve;
  const promise = new Promise((done) => (resolve = done));
  const scan = ({ input }) => {
    if (input.ids.length === ids.length && seen.add(input.n).size === ${JOBS}) resolve();
    if (input.n < ${FAILED}) throw new Error("down");
  };
  const worker = open({ work: { scan }, onEvent() {} });
  await worker.start();
  await promise;
  await worker.stop({ drainSeconds: 60 });
  const statuses = [];
  for (const path of ["attention", "job-list", "queue/jobs", "queue/failures", "queue/overview"]) {
    statuses.push((await web.handler(new Request("http://localhost/api/" + path))).status);
  }
  const retried = await web.retryMany({ queue: "scan" });
  const cancelled = await web.cancelMany({ queue: "scan" });
  console.log(JSON.stringify({ ran: seen.size, statuses, retried, cancelled }));
  await web.stop();
  await pool.end();`;

it.each([
  ["PostgreSQL", () => `postgresStore(pool, { schema: "${postgresFixture().schema}" })`],
  ["SQLite", () => `sqliteStore(${JSON.stringify(join(temporaryFolder(), "jobs.db"))})`],
])(
  "a heap of 256 MB is enough for 110 Jobs of 4 MiB on %s",
  async (_, storeOf) => {
    const flags = ["--max-old-space-size=256", "--input-type=module", "--eval", program(storeOf())];
    const { stdout } = await promisify(execFile)(process.execPath, flags);
    expect(JSON.parse(stdout)).toEqual({
      ran: JOBS,
      statuses: Array(5).fill(200),
      retried: { count: FAILED },
      cancelled: { count: FAILED },
    });
  },
  900_000,
);
