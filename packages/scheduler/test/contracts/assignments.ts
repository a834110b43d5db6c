import { currentTask } from "@mesh/jobs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { recordOfJob } from "../../src/jobs/enqueue.ts";
import { sendEvents } from "../../src/jobs/transitions.ts";
import { readJob } from "../../src/model/job-state.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import { remoteJobsOf } from "../support/internal-stores.ts";
import type { StoreUnderTest } from "./jobs.ts";

/** How a SQL store assigns Jobs to remote workers. */
export function assignmentContract(name: string, make: () => Promise<StoreUnderTest>): void {
  describe(`${name}: remote assignments`, () => {
    let under: StoreUnderTest;
    beforeAll(async () => {
      under = await make();
    });
    afterAll(() => under.end());

    const runtime = () => runtimeOf({ store: under.store, onEvent: () => undefined });
    const insert = async (work: string, count: number): Promise<readonly JobRecord[]> => {
      const jobs = Array.from({ length: count }, (_, i) =>
        recordOfJob(runtime(), { work, id: `${work}-${i}`, countsLost: true }, "default"),
      );
      await under.store.insertJobs(jobs);
      return jobs;
    };
    const assignAll = (work: string, worker: string) =>
      remoteJobsOf(under.store).place({ works: [work], limit: 100 }, (jobs) =>
        jobs.map((job) => ({ job, worker })),
      );
    const end = (record: JobRecord, report: { status: "removed" } | { status: "running" }) => {
      const state = readJob(record);
      const { id: taskId } = currentTask(state);
      const event = { type: "taskReported", taskId, at: under.store.now(), ...report } as const;
      return { record, state, event };
    };

    it("each Job is assigned to one worker under concurrent requests", async () => {
      await insert("each", 20);
      const workers = ["a", "b", "c", "d"];
      const results = await Promise.all(workers.map((worker) => assignAll("each", worker)));
      const ids = results.flat().map(({ id }) => id);
      // Locked Jobs are skipped, and found by the next poll.
      const rest = (await assignAll("each", "a")).map(({ id }) => id);
      expect(new Set([...ids, ...rest]).size).toBe(20);
      expect(ids.length + rest.length).toBe(20);
      const assigned = await Promise.all(workers.map((one) => remoteJobsOf(under.store).list(one)));
      expect(assigned.flat()).toHaveLength(20);
      const counts = await remoteJobsOf(under.store).count(workers);
      expect(counts.reduce((sum, { count }) => sum + count, 0)).toBe(20);
    });

    it("an assigned Job is pending until its worker reports it as running", async () => {
      await insert("begins", 1);
      const [job] = await assignAll("begins", "w1");
      const state = readJob(job as JobRecord);
      expect([state.job.status, currentTask(state).actualStatus]).toEqual(["pending", "assigned"]);
      expect(currentTask(state).nodeId).toBe("w1");
      await sendEvents(runtime(), [end(job as JobRecord, { status: "running" })]);
      const [now] = await remoteJobsOf(under.store).list("w1");
      expect(readJob(now as JobRecord).job.status).toBe("running");
    });

    it("several reports of one Job are one write", async () => {
      await insert("batch", 1);
      const [job] = (await assignAll("batch", "w2")) as [JobRecord];
      const running = end(job, { status: "running" });
      const { taskId } = running.event;
      const at = under.store.now();
      const stopped = { type: "taskReported", taskId, at, status: "stopped", exitCode: 3 } as const;
      const late = { ...stopped, exitCode: 0 };
      const sent = await sendEvents(runtime(), [
        running,
        { ...running, event: stopped },
        { ...running, event: late },
      ]);
      expect(sent.map((one) => one?.wasIgnored)).toEqual([false, false, true]);
      const [kept] = await under.store.loadJobs([job]);
      expect(kept).toMatchObject({ version: job.version + 1, status: "failed" });
      expect(await remoteJobsOf(under.store).list("w2")).toEqual([]);
    });

    it("a Job with a stop request is listed until its worker has stopped it", async () => {
      await insert("stops", 2);
      const [job] = (await assignAll("stops", "w3")) as [JobRecord];
      const toStop = () => remoteJobsOf(under.store).list("w3", "stopping");
      expect(await toStop()).toEqual([]);
      const event = { type: "cancelRequested", at: under.store.now() } as const;
      await sendEvents(runtime(), [{ record: job, state: readJob(job), event }]);
      const [found] = (await toStop()) as [JobRecord];
      expect(found.id).toBe(job.id);
      expect(currentTask(readJob(found)).desiredStatus).toBe("removed");
      await sendEvents(runtime(), [end(found, { status: "removed" })]);
      expect(await toStop()).toEqual([]);
      expect(await remoteJobsOf(under.store).list("w3")).toHaveLength(1);
    });

    it("a finished Job is replaced once, and is kept under another id", async () => {
      const [first] = (await insert("again", 1)) as [JobRecord];
      const event = { type: "cancelRequested", at: under.store.now() } as const;
      await sendEvents(runtime(), [{ record: first, state: readJob(first), event }]);
      const [ended] = (await under.store.loadJobs([first])) as [JobRecord];
      const next = { ...first, facts: '{"uid":"2"}' };
      const replaced = [1, 2].map(() =>
        remoteJobsOf(under.store).replace(ended, "again-0.1", next),
      );
      expect((await Promise.all(replaced)).sort()).toEqual([false, true]);
      // An event for the old Job does not reach the new one.
      const late = { type: "deleteRequested", at: under.store.now() } as const;
      const stale = { record: first, state: readJob(first), event: late };
      expect(await sendEvents(runtime(), [stale])).toEqual([undefined]);
      const [old] = await under.store.loadJobs([{ namespace: "default", id: "again-0.1" }]);
      expect(old).toMatchObject({ status: "cancelled" });
      const [now] = await under.store.loadJobs([first]);
      expect(now).toMatchObject({ status: "pending", facts: '{"uid":"2"}' });
      const listed = await under.store.listJobs({ namespace: "default", limit: 1000 });
      expect(listed.map(({ id }) => id)).toEqual(expect.arrayContaining(["again-0", "again-0.1"]));
    });
  });
}
