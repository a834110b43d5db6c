import { expect, it, onTestFinished } from "vitest";
import { type Database, readJob, recordOfJob, runtimeOf, sendEvents } from "../src/engine.ts";
import { sqliteStore } from "../src/sqlite.ts";

it("the deprecated engine entry still runs a Job on a remote worker", async () => {
  const store = sqliteStore(":memory:");
  await store.open();
  onTestFinished(() => store.close());
  const runtime = runtimeOf({ store });
  await store.insertJobs([recordOfJob(runtime, { id: "a", work: "build" }, "default")]);
  const assigned = await store.placeJobs({ works: ["build"], limit: 1 }, (jobs) =>
    jobs.map((job) => ({ job, worker: "w" })),
  );
  const event = {
    type: "taskReported",
    taskId: "a-1",
    at: store.now(),
    status: "stopped",
    exitCode: 0,
  } as const;
  await sendEvents(
    runtime,
    assigned.map((record) => ({ record, state: readJob(record), event })),
  );
  const { run, table } = store.database as Database;
  expect(await run(`select id, status from ${table("jobs")}`, [])).toEqual([
    { id: "a", status: "succeeded" },
  ]);
});
