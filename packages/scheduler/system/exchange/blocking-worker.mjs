// A worker whose handlers block its process until the test creates a file.
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { createScheduler, RetryAfterError } from "../../dist/index.js";
import { postgresStore } from "../../dist/postgres.js";

const { url, schema, directory, concurrency, limits } = JSON.parse(process.argv[2]);
const parent = process.ppid;

// The next poll slot never comes, so only notifications and due times can start a Job.
const { setTimeout } = globalThis;
globalThis.setTimeout = (run, ...rest) => {
  if (run.name !== "beginSlot") return setTimeout(run, ...rest);
  process.send("has no polls");
};

function block({ input, attempt }) {
  if (input === "quick") return;
  if (input?.retryAt && attempt === 1) {
    throw new RetryAfterError("not yet", { seconds: (input.retryAt - Date.now()) / 1000 });
  }
  appendFileSync(join(directory, "starts"), `${process.pid}\n`);
  while (!existsSync(join(directory, `${process.pid}`)) && process.ppid === parent) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  }
}

const work = {
  render: { ...limits, handler: block },
  resize: block,
  split: ({ children, input }) => children("parts", input),
};
const store = postgresStore(new pg.Pool({ connectionString: url, max: 4 }), { schema });
process.on("disconnect", () => process.exit());
await createScheduler({ store, work, onEvent() {} }).start({ concurrency });
