import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, type Scheduler } from "../../src/index.ts";
import { sleep } from "../../src/model/real-timers.ts";
import { claimJobs } from "../support/claims.ts";
import type { StoreUnderTest } from "./jobs.ts";

/** Resolves to the body, or rejects with the error's message, like the method of the route. */
async function post(scheduler: Scheduler, path: string): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  const request = new Request(`http://localhost/api/${path}`, { method: "POST", headers });
  const response = await scheduler.handler(request);
  if (response.ok) return response.json();
  const code = response.status === 409 ? "conflict" : response.status;
  throw Object.assign(new Error(await response.text()), { code });
}

/** Each way to delete the cancelled Job `a`, and its result. */
const DELETIONS: readonly [string, (scheduler: Scheduler) => Promise<unknown>, unknown][] = [
  ["delete", (s) => s.delete("a"), true],
  ["deleteMany", (s) => s.deleteMany({ status: "cancelled" }), { count: 1 }],
  ["the route for one Job", (s) => post(s, "jobs/a/delete"), { deleted: true }],
  ["the route for many", (s) => post(s, "delete-many?status=cancelled"), { count: 1 }],
  [
    "a step of the dashboard",
    (s) => post(s, "queue/delete?status=cancelled"),
    expect.objectContaining({ count: 1 }),
  ],
];

const refusal = (cause: string): object => ({
  code: "conflict",
  message: expect.stringContaining(`a cannot be deleted yet, because ${cause}`),
});

/** The deletion of a cancelled Job whose handler has not ended. */
export function stoppingJobsContract(name: string, make: () => Promise<StoreUnderTest>): void {
  async function setUp() {
    const under = await make();
    onTestFinished(() => under.end());
    const log: string[] = [];
    const [started, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const report = async ({ input }: JobContext): Promise<void> => {
      started.resolve();
      await released.promise;
      log.push(`${input}`);
    };
    const options = { store: under.store, onEvent() {}, authorize: () => true };
    const worker = createScheduler({ ...options, work: { report } });
    const web: Scheduler = createScheduler(options);
    onTestFinished(async () => {
      released.resolve();
      await Promise.all([worker.stop(), web.stop()]);
    });
    await web.enqueue({ work: "report", id: "a", input: "old" });
    const start = (): Promise<void> =>
      worker.start({ prefetch: false }).then(() => started.promise);
    return { ...under, web, log, start, release: released.resolve };
  }

  describe(`a cancelled Job that is still stopping, on ${name}`, () => {
    it.each(DELETIONS)("%s waits for its handler, and frees the id", async (_, remove, result) => {
      const { web, log, start, release } = await setUp();
      await start();
      await web.cancel("a");
      void sleep(200).then(release);
      expect([await remove(web), [...log]]).toEqual([result, ["old"]]);
      await web.enqueue({ work: "report", id: "a", input: "new" });
      await web.waitFor("a");
      expect(log).toEqual(["old", "new"]);
    });

    it("is refused in each way if its handler goes on, and others are deleted", async () => {
      const { web, start } = await setUp();
      await start();
      await web.enqueue({ work: "report", id: "b", delaySeconds: 600 });
      await web.cancelMany({ work: "report" });
      const expected = refusal("its attempt is still stopping");
      await Promise.all(
        DELETIONS.map(([, remove]) => expect(remove(web)).rejects.toMatchObject(expected)),
      );
      expect((await web.jobs()).items).toMatchObject([{ id: "a" }]);
    }, 30_000);

    it("is refused in a transaction, which stays usable", async () => {
      const { web, start, transact } = await setUp();
      await start();
      await transact("commit", async (transaction) => {
        await web.cancel("a", { transaction });
        const refused = web.delete("a", { transaction });
        await expect(refused).rejects.toMatchObject(refusal("its attempt is still stopping"));
        await web.enqueue({ work: "report", id: "b", delaySeconds: 600 }, { transaction });
      });
      const jobs = [await web.job("a"), await web.job("b")];
      expect(jobs).toMatchObject([{ status: "cancelled" }, { status: "pending" }]);
    });

    it("is refused if its worker is lost, unlike a Job that reads as running", async () => {
      const { web, store } = await setUp();
      await claimJobs(store, { works: ["report"], worker: "dead", limit: 1, leaseMs: 50 });
      expect(await web.delete("a")).toBe(false);
      await web.cancel("a");
      await expect(web.delete("a")).rejects.toMatchObject(refusal("its worker is lost"));
    });
  });
}
