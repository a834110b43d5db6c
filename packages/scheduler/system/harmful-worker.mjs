// A worker with handlers that kill or block its process.
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { createScheduler } from "../dist/index.js";
import { postgresStore } from "../dist/postgres.js";

const work = {
  async crash({ input: delayMs }) {
    if (delayMs > 0) await sleep(delayMs);
    process.kill(process.pid, "SIGKILL");
  },
  async freeze() {
    await new Promise((resolve) => process.send("frozen", resolve));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120_000);
  },
  healthy: () => sleep(400),
  async block(context) {
    process.send("blocking");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3_000);
    if (context.input === "with") await sleep(300, undefined, { signal: context.signal });
  },
};
const store = postgresStore(new pg.Pool({ connectionString: process.argv[2] }));
process.on("disconnect", () => process.exit());
await createScheduler({ store, work, leaseSeconds: 1, onEvent() {} }).start();
