import { defineWork, type HandlerContext } from "@mesh/scheduler";
import { expect } from "vitest";
import { type DashboardService, startDashboardService } from "./dashboard-service.ts";
import { POLL } from "./job-pages.ts";

const HOUR = 3_600;

/** Runs until its Job is cancelled or the service stops. */
const hang = ({ signal }: HandlerContext): Promise<void> =>
  new Promise((done) => signal.addEventListener("abort", () => done()));

function task({ input }: HandlerContext): void {
  if (typeof input === "string") throw new Error(input);
}

const work = {
  task,
  mail: defineWork({ queue: "general", handler: hang }),
  report: defineWork({ queue: "general", handler: hang }),
  sync: defineWork({ concurrency: { perGroup: 1 }, handler: hang }),
  latest: hang,
  held: task,
  approval: ({ receive }: HandlerContext) => receive("reply", { timeoutSeconds: HOUR }),
  parent: ({ children }: HandlerContext) =>
    children("rows", [
      { work: "task", id: "child-done" },
      { work: "task", id: "child-later", delaySeconds: HOUR },
    ]),
};

/** A service with a Job of every kind, none of which changes by itself within an hour. */
export async function startEveryKind(): Promise<
  DashboardService & { readonly superseded: string }
> {
  const queues = { general: { concurrency: { perProcess: 1 } } };
  const service = await startDashboardService({ work, queues });
  const { scheduler } = service;
  const reaches = (id: string, status: string) =>
    expect.poll(() => scheduler.job(id), POLL).toMatchObject({ status });
  const waits = (id: string, reason: string) =>
    expect.poll(() => scheduler.whyJob(id), POLL).toMatchObject({ reason });
  const failing = { work: "task", input: "declined", backoffLimit: 0 };
  const debounce = { key: "record", seconds: 0.001 };
  const times = <T>(count: number, job: T): readonly T[] => Array(count).fill(job);

  await scheduler.pauseWork("held");
  await scheduler.pauseWork("sync", { group: "globex" });
  await scheduler.enqueueMany([
    { work: "task", id: "succeeded" },
    { ...failing, id: "failed", input: "no connection" },
    { ...failing, id: "dependency" },
    { ...failing, id: "key-in-use", unique: "order" },
    {
      work: "task",
      id: "backoff",
      input: "busy",
      backoffLimit: 1,
      backoff: { kind: "Exponential", delaySeconds: HOUR, maxSeconds: HOUR },
    },
    { work: "task", id: "delayed", delaySeconds: HOUR },
    { work: "task", id: "cancelled", delaySeconds: HOUR },
    { work: "task", id: "blocked-by-failure", after: ["dependency"] },
    { work: "task", id: "blocked", after: ["delayed"] },
    { work: "task", id: "never-started", after: ["cancelled"] },
    { work: "mail", id: "running" },
    { work: "approval", id: "waiting", group: "acme" },
    { work: "approval", group: "acme", delaySeconds: HOUR },
    { work: "parent", id: "parent" },
    ...times(3, { work: "sync", group: "acme" }),
    { work: "sync", group: "acme", delaySeconds: HOUR },
    ...times(2, { work: "sync", group: "globex" }),
    ...times(2, { work: "held" }),
    { work: "unhandled" },
  ]);
  await scheduler.enqueue({ ...failing, id: "elsewhere" }, { namespace: "team" });
  await scheduler.cancel("cancelled");
  const { id: superseded } = await scheduler.enqueue({ ...failing, debounce });
  const { id: withKey } = await scheduler.enqueue({ work: "latest", debounce });
  const runs: Record<string, string> = {};
  for (const name of ["yearly", "removed"]) {
    await scheduler.apply({ name, schedule: "0 2 1 7 *", jobTemplate: failing });
    runs[name] = await scheduler.trigger(name);
  }
  const failed = ["failed", "dependency", "key-in-use", superseded, ...Object.values(runs)];
  for (const id of failed) await reaches(id, "failed");
  for (const id of ["running", withKey]) await reaches(id, "running");
  await scheduler.remove("removed");
  await scheduler.enqueueMany([
    ...times(3, { work: "mail" }),
    ...times(2, { work: "report" }),
    { work: "task", id: "key-holder", unique: "order", delaySeconds: HOUR },
    { work: "latest", debounce },
  ]);
  const { id: successor } = await scheduler.enqueue({ work: "task", debounce });
  for (const id of ["succeeded", successor, "child-done"]) await reaches(id, "succeeded");
  await reaches("never-started", "cancelled");
  await waits("backoff", "backoff");
  for (const id of ["waiting", "parent"]) await waits(id, "snoozed");
  return { ...service, superseded };
}
