// Runs a program with a PostgreSQL and a Redis of its own, with the settings that they come with:
// `node scripts/with-databases.mjs node bench/run.mjs`. They end with it.
// PostgreSQL also loads pg_stat_statements. Redis is left out if it does not start.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { startPostgres, startRedis } from "../apps/lab/dist/index.js";

const [command, ...args] = process.argv.slice(2);
const postgres = await startPostgres({ isDurable: true, hasStatementStatistics: true });
const redis = await startRedis().catch((error) => {
  console.error(`continuing without Redis: ${error.message}`);
});
try {
  const addresses = { MESH_BENCH_POSTGRES_URL: postgres.url, MESH_BENCH_REDIS_URL: redis?.url };
  const child = spawn(command, args, {
    stdio: "inherit",
    env: { ...process.env, ...addresses },
  });
  // A signal reaches both: the program ends, and then the databases.
  process.on("SIGINT", () => undefined);
  const [code] = await once(child, "exit");
  process.exitCode = code ?? 1;
} finally {
  await Promise.all([postgres.stop(), redis?.stop()]);
}
