import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext } from "../../src/index.ts";
import { queuedStateOf } from "../../src/model/phase.ts";
import { assignmentOf } from "../../src/model/writes.ts";
import { claimJobs } from "../support/claims.ts";
import type { StoreUnderTest } from "./jobs.ts";

/** The id of each Job, its phase, and for a waiting one why it waits. */
const EXPECTED = {
  due: ["queued", "due"],
  delayed: ["queued", "delayed"],
  backoff: ["queued", "backoff"],
  snoozed: ["queued", "snoozed"],
  dependent: ["blocked", "dependency"],
  leased: ["leased"],
  cancelledButRunning: ["leased"],
  assigned: ["assigned"],
  stopping: ["stopping"],
  succeeded: ["finished"],
  cancelled: ["finished"],
} as const;

/** A store returns each Job in the phase that it was left in, and counts it as its record says. */
export function phaseContract(name: string, make: () => Promise<StoreUnderTest>): void {
  it(`${name} keeps every phase, and its census agrees with queuedStateOf`, async () => {
    const { store, end } = await make();
    const work = {
      backoff: () => Promise.reject(new Error("not yet")),
      snoozed: ({ snooze }: JobContext) => snooze({ seconds: 600 }),
      succeeded() {},
    };
    const worker = createScheduler({ store, work, onEvent() {} });
    const client = createScheduler({ store, onEvent() {} });
    onTestFinished(() => worker.stop().then(client.stop).then(end));
    const backoff = { kind: "Constant", delaySeconds: 600 } as const;
    const extra = { delayed: { startAt: store.now() + 600_000 }, dependent: { after: ["due"] } };
    const ids = Object.keys(EXPECTED);
    for (const id of ids) {
      await client.enqueue({ work: id, id, backoffLimit: 1, backoff, ...Reflect.get(extra, id) });
    }
    const debounce = { key: "key", seconds: 600 };
    const debounced = await client.enqueue({ work: "debounced", debounce });
    await worker.runDue();
    const works = ["leased", "cancelledButRunning"];
    await claimJobs(store, { works, worker: "other", limit: 2, leaseMs: 600_000 });
    const remote = ["assigned", "stopping"].map((id) => ({ namespace: "default", id }));
    const unassigned = await store.loadJobs(remote);
    await store.saveJobs(unassigned.map((job) => assignmentOf(job, "node", store.now())));
    for (const id of ["cancelledButRunning", "stopping", "cancelled"]) await client.cancel(id);

    const keys = [...ids, debounced.id].map((id) => ({ namespace: "default", id }));
    const jobs = await store.loadJobs(keys);
    const phases = Object.fromEntries(jobs.map((job) => [job.work, job.phase]));
    const expected = Object.entries({ ...EXPECTED, debounced: ["queued", "debounced"] });
    expect(phases).toEqual(Object.fromEntries(expected.map(([id, [phase]]) => [id, phase])));

    const waiting = jobs.filter((job) => ["queued", "blocked"].includes(job.phase));
    const ofRecords = waiting.map((job) => [job.work, queuedStateOf(job, store.now())]);
    const counted = await store.monitor.countQueued(Object.keys(Object.fromEntries(ofRecords)), 9);
    const states = expected.flatMap(([id, [, state]]) => (state ? [[id, state]] : []));
    expect(ofRecords.sort()).toEqual(states.sort());
    expect(counted.map(({ work, state }) => [work, state]).sort()).toEqual(states);
  });
}
