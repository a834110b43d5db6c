// file-worker FILE: a worker on a SQLite file. Its Jobs end, and it stops, on SIGTERM.
import { once } from "node:events";
import { createScheduler, sqliteStore } from "./library.ts";

const terminated = once(process, "SIGTERM");
const scheduler = createScheduler({
  store: sqliteStore(process.argv[2] as string),
  work: { task: { handler: () => terminated.then(() => "older") } },
});
await scheduler.enqueue({ id: "held", work: "task" });
await scheduler.start({ concurrency: 1 });
await terminated;
await scheduler.stop({ drainSeconds: 20 });
