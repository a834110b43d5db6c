import type { Attention, JobRow } from "@mesh/views";
import { describe, expect, it } from "vitest";
import { defineWork } from "../../src/index.ts";
import { claimJobs } from "../support/claims.ts";
import { type MakeStore, START, serviceOn } from "../support/dashboard.ts";

const MINUTE = 60_000;
const iso = (at: number): string => new Date(at).toISOString();

const work = {
  mail() {},
  report() {},
  approve: defineWork({
    handler: ({ receive }) => receive("approval", { timeoutSeconds: 86_400 }),
  }),
  fanOut: defineWork({ handler: ({ children }) => children("parts", [{ work: "elsewhere" }]) }),
};

async function setUp(make: MakeStore) {
  const service = await serviceOn(make, { work });
  const alarms = async (): Promise<readonly Attention[]> =>
    (await service.get("attention")).filter((one: Attention) => one.condition === "noWorker");
  const listed = async (waiting: string): Promise<readonly JobRow[]> =>
    (await service.get("queue/jobs", { status: "pending", waiting })).items;
  const counts = async (name: string) =>
    (await service.scheduler.queues()).find((queue) => queue.name === name)?.counts;
  /** Starts the handler's due Jobs on a worker that is never heard of again. */
  const loseWorker = (name: string) =>
    claimJobs(service.store, { works: [name], worker: "dead", limit: 10, leaseMs: MINUTE });
  return { ...service, alarms, listed, counts, loseWorker };
}

export function noWorkerContract(name: string, make: MakeStore): void {
  describe(`the views on ${name} while no worker runs`, () => {
    it("need attention for due Jobs after 20 minutes, until they have run", async () => {
      const { scheduler, clock, alarms } = await setUp(make);
      await scheduler.enqueueMany([{ work: "mail" }, { work: "mail" }, { work: "report" }]);
      await scheduler.enqueue({ work: "mail", delaySeconds: 3600 });
      clock.now += 20 * MINUTE - 1;
      expect(await alarms()).toEqual([]);
      clock.now += 1;
      const message = "no running worker has the handlers mail, report";
      expect(await alarms()).toMatchObject([{ count: 3, firstAt: iso(START), message }]);
      await scheduler.runDue();
      expect(await alarms()).toEqual([]);
    });

    it("raise no alarm for a paused handler, or one that a live worker has", async () => {
      const { scheduler, store, clock, alarms } = await setUp(make);
      await scheduler.enqueueMany([{ work: "mail" }, { work: "report" }, { work: "other" }]);
      await scheduler.pauseWork("report");
      clock.now += 60 * MINUTE;
      const times = { startedAt: START, seenAt: clock.now, expiresAt: clock.now + MINUTE };
      const worker = { id: "busy", host: "h", pid: 1, works: ["mail"], concurrency: 1, ...times };
      await store.flow.saveWorker(worker);
      expect(await alarms()).toMatchObject([{ work: "other", count: 1 }]);
    });

    it("do not take the age of a paused group's Job for that of the others", async () => {
      const { scheduler, clock, alarms } = await setUp(make);
      await scheduler.pauseWork("mail", { group: "acme" });
      await scheduler.enqueue({ work: "mail", group: "acme" });
      clock.now += 120 * MINUTE;
      const firstAt = iso(clock.now);
      await scheduler.enqueue({ work: "mail" });
      expect(await alarms()).toEqual([]);
      clock.now += 20 * MINUTE;
      expect(await alarms()).toMatchObject([{ count: 1, firstAt }]);
    });

    it.each([600, 3300])(
      "raise no alarm while runDue starts one Job in %i s",
      async (perSeconds) => {
        const { connect, clock, alarms } = await setUp(make);
        const rateLimit = { starts: 1, perSeconds };
        const scheduler = connect({ work: { mail: { handler() {}, rateLimit } } });
        await scheduler.enqueueMany(Array.from({ length: 20 }, () => ({ work: "mail" })));
        for (let call = 0; call < 9; call += 1) {
          await scheduler.runDue();
          clock.now += 15 * MINUTE;
          expect(await alarms()).toEqual([]);
        }
        clock.now += 90 * MINUTE;
        expect(await alarms()).toMatchObject([{ work: "mail" }]);
      },
    );

    it("say that a Job's worker is lost once its lease has expired", async () => {
      const { scheduler, clock, get, alarms, loseWorker } = await setUp(make);
      await scheduler.enqueueMany(["a", "b"].map((id) => ({ work: "mail", id })));
      await loseWorker("mail");
      await scheduler.enqueueMany([{ work: "mail" }, { work: "report" }]);
      clock.now += MINUTE - 1;
      expect(await get("queue/jobs/a")).not.toHaveProperty("leaseExpiredAt");
      expect(await alarms()).toEqual([]);

      clock.now += 1;
      const lost = { status: "running", leaseExpiredAt: iso(START + MINUTE) };
      expect(await get("queue/jobs/a")).toMatchObject(lost);
      expect((await get("queue/jobs", { status: "running" })).items).toMatchObject([lost, lost]);
      const message = expect.stringContaining("2 had started on a lost worker");
      expect(await alarms()).toMatchObject([{ work: "mail", count: 3, message }]);
      expect(await scheduler.job("a")).toMatchObject({ status: "running" });

      await scheduler.cancel("a");
      expect(await get("queue/jobs/a")).toMatchObject({ ...lost, status: "cancelled" });
    });

    it("say so of a schedule's run too", async () => {
      const { scheduler, clock, get, loseWorker } = await setUp(make);
      const jobTemplate = { work: "elsewhere" };
      await scheduler.apply({ name: "hourly", schedule: "0 * * * *", jobTemplate });
      clock.now += 60 * MINUTE;
      await scheduler.runDue();
      await loseWorker("elsewhere");
      const expiredAt = clock.now + MINUTE;
      clock.now += 5 * MINUTE;
      expect(await get("runs")).toMatchObject([{ leaseExpiredAt: iso(expiredAt) }]);
      const [{ uid = "" } = {}] = await scheduler.schedules();
      const strips = await get("strips", { uid, from: iso(START), to: iso(clock.now) });
      expect(strips[uid]).toMatchObject([{ kind: "running", leaseExpiredAt: expiredAt }]);
      expect(await scheduler.why("hourly", { at: iso(START + 60 * MINUTE) })).toContain(
        "its worker is lost",
      );
    });

    it("count a Job as ready from the arrival of its message", async () => {
      const { scheduler, clock, get, alarms, listed, counts } = await setUp(make);
      await scheduler.enqueueMany(["a", "b", "c"].map((id) => ({ work: "approve", id })));
      await scheduler.runDue();
      clock.now += 60 * MINUTE;
      const sentAt = clock.now;
      await scheduler.send("a", "approval", true);
      await scheduler.send("b", "another message", true);
      expect(await counts("approve")).toMatchObject({ ready: 1, delayed: 2 });
      expect((await get("queue/overview")).handlers).toMatchObject([
        { oldestDueAt: iso(sentAt), backlog: { queued: 3, waiting: 2 } },
      ]);
      expect((await listed("snoozed")).map(({ id }) => id).sort()).toEqual(["b", "c"]);
      const due = await listed("due");
      expect(due).toMatchObject([{ id: "a", status: "pending" }]);
      for (const row of [due[0], await get("queue/jobs/a")]) {
        expect(row).not.toHaveProperty("waitingSince");
      }
      expect(await alarms()).toEqual([]);
      clock.now += 20 * MINUTE;
      expect(await alarms()).toMatchObject([{ count: 1, firstAt: iso(sentAt) }]);
    });

    it("count a parent as ready once its children have ended", async () => {
      const { scheduler, clock, counts, alarms } = await setUp(make);
      await scheduler.enqueue({ work: "fanOut" });
      await scheduler.runDue();
      expect(await counts("fanOut")).toMatchObject({ ready: 0, delayed: 1 });
      clock.now += 60 * MINUTE;
      await scheduler.cancelMany({ work: "elsewhere" });
      expect(await counts("fanOut")).toMatchObject({ ready: 1, delayed: 0 });
      expect(await alarms()).toEqual([]);
      clock.now += 20 * MINUTE;
      expect(await alarms()).toMatchObject([{ work: "fanOut", count: 1 }]);
    });
  });
}
