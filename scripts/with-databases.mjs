// Runs a program with a PostgreSQL of its own, with the settings that it comes with:
// `node scripts/with-databases.mjs node bench/run.mjs`. The server ends with it.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { startPostgres } from "../apps/lab/dist/index.js";

const [command, ...args] = process.argv.slice(2);
const postgres = await startPostgres({ isDurable: true });
try {
  const addresses = { MESH_BENCH_POSTGRES_URL: postgres.url };
  const child = spawn(command, args, {
    stdio: "inherit",
    env: { ...process.env, ...addresses },
  });
  // A signal reaches both: the program ends, and then the database.
  process.on("SIGINT", () => undefined);
  const [code] = await once(child, "exit");
  process.exitCode = code ?? 1;
} finally {
  await postgres.stop();
}
