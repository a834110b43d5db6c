import { createJob } from "@mesh/jobs";
import { expect, it, onTestFinished } from "vitest";
import {
  createControlPlane,
  isActive,
  isDue,
  type Migration,
  newStoredJob,
  readJob,
  type StoredJob,
} from "../../src/control-plane.ts";
import type { SchedulerEvent } from "../../src/index.ts";
import { sqliteStore } from "../../src/sqlite.ts";

const NOW = Date.UTC(2026, 0, 1);
const namespace = "default";

async function open(now = () => NOW) {
  const events: SchedulerEvent[] = [];
  const store = sqliteStore(":memory:", { now });
  const plane = createControlPlane({ store, onEvent: (event) => void events.push(event) });
  await plane.open();
  onTestFinished(plane.close);
  const assignAll = () =>
    plane.assignments.assign({ works: ["build"], limit: 10 }, (due) =>
      due.map((job) => ({ job, worker: "w" })),
    );
  return { ...plane, events, assignAll };
}

function jobNamed(name: string, policy: { activeDeadlineSeconds?: number } = {}) {
  const created = createJob(
    { name, image: "busybox", ...policy },
    { jobId: name, namespace, now: NOW },
  );
  const { job } = created.state;
  return newStoredJob({
    ...created,
    state: { ...created.state, job: { ...job, spec: { ...job.spec, work: "build" } } },
  });
}

const cancellation = (record: StoredJob) => ({
  record,
  state: readJob(record),
  event: { type: "cancelRequested", at: NOW } as const,
});

it("inserts only the first of two concurrent Jobs with one id", async () => {
  const { jobs } = await open();
  expect(await Promise.all(["a", "a", "b"].map((name) => jobNamed(name)).map(jobs.insert))).toEqual(
    [true, false, true],
  );
});

it("a released Job is due again, and its worker is idle", async () => {
  const { jobs, assignments, assignAll } = await open();
  const query = { until: NOW, limit: 10 };
  await jobs.insert(jobNamed("a"));
  const assigned = await assignAll();
  expect(assigned.map((job) => isDue(job, NOW))).toEqual([false]);
  expect(await assignments.countDue(["build"], query)).toEqual([{ work: "build", count: 0 }]);
  expect([...(await assignments.busyWorkers(["w", "other"]))]).toEqual([["w", "a"]]);
  await assignments.release(assigned);
  expect(await assignments.listDue("build", query)).toMatchObject([{ id: "a", since: NOW }]);
  expect([...(await assignments.busyWorkers(["w"]))]).toEqual([]);
});

it("a cancelled Job stays active while it is on a worker", async () => {
  const { jobs, assignments, assignAll } = await open();
  await jobs.insert(jobNamed("assigned"));
  const assigned = await assignAll();
  const waiting = jobNamed("waiting");
  await jobs.insert(waiting);
  await jobs.transition([...assigned, waiting].map(cancellation));
  expect((await jobs.list({ limit: 10 })).filter(isActive)).toMatchObject([{ id: "assigned" }]);
  expect(await assignments.listStopping("w")).toMatchObject([{ id: "assigned" }]);
});

it("a view maps only the events of its own operations", async () => {
  const { jobs, mapEvents, events } = await open();
  const [a, b] = [jobNamed("a"), jobNamed("b")];
  await Promise.all([a, b].map(jobs.insert));
  const view = mapEvents((event) => ({ ...event, message: "mapped" }));
  await view.jobs.transition([cancellation(a)]);
  await jobs.transition([cancellation(b)]);
  expect(events.map(({ message }) => message === "mapped")).toEqual([true, false]);
});

it("applies each migration once, all or none, and refuses a newer schema", async () => {
  const { migrate, exec, table } = (await open()).connection;
  const create: Migration = ({ of }) => [`create table ${of("notes")} (id int)`];
  const fill: Migration = ({ of }) => [`insert into ${of("notes")} values (1)`];
  await migrate("versions", [create]);
  await expect(migrate("versions", [create, fill, create])).rejects.toThrow("already exists");
  expect(await exec(`select id from ${table("notes")}`, [])).toEqual([]);
  await migrate("versions", [create, fill]);
  await migrate("versions", [create, fill]);
  expect(await exec(`select id from ${table("notes")}`, [])).toEqual([{ id: 1 }]);
  await expect(migrate("versions", [create])).rejects.toMatchObject({ code: "newer" });
});

it("fails a Job whose deadline has passed instead of assigning it", async () => {
  let now = NOW;
  const { jobs, events, assignAll } = await open(() => now);
  await jobs.insert(jobNamed("late", { activeDeadlineSeconds: 1 }));
  await jobs.insert(jobNamed("timely", { activeDeadlineSeconds: 2 }));
  now += 1_000;
  expect(await assignAll()).toMatchObject([{ id: "timely" }]);
  expect(events).toMatchObject([{ type: "job.failed", jobId: "late" }]);
});
