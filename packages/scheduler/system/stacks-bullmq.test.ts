import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, defineWork, type JobContext, type Scheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import type { BullJob, BullQueue, Site } from "./bullmq-fixture.ts";
import { hasRedis, openSite, POLL, writeProject } from "./bullmq-fixture.ts";
import { type Consumer, installPacked } from "./packed.ts";

// Runs the script of docs/library/bullmq.md against BullMQ and Redis.

const HOUR_MS = 3_600_000;
const UNFINISHED = ["waiting", "prioritized", "active", "delayed", "failed", "waiting-children"];
const FAILED_GROUP = { group: "bullmq-failed" };

/** One run of a handler, in either system. */
interface Run {
  readonly system: "bullmq" | "mesh";
  readonly input: unknown;
  readonly at: number;
  /** The time of the occurrence, for the run of a schedule. */
  readonly occurrence: number | undefined;
}

/** A moved job has the id of the BullMQ job within its own. */
function occurrenceIn(id: string): number | undefined {
  const [, time] = /repeat:.+?:(\d{13})/.exec(id) ?? [];
  return time === undefined ? undefined : Number(time);
}

/** Like `removeOnComplete`, its handlers delete a Job as soon as it has succeeded. */
function meshOn({ pool }: Site, runs: Run[]): Scheduler {
  const handler = ({ runId, input, scheduledAt }: JobContext): void => {
    const occurrence = scheduledAt?.getTime() ?? occurrenceIn(runId);
    runs.push({ system: "mesh", input, at: Date.now(), occurrence });
  };
  const define = () => defineWork({ handler, defaults: { ttlSecondsAfterSucceeded: 0 } });
  const work = { send: define(), tick: define() };
  const scheduler = createScheduler({ store: postgresStore(pool), work, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  return scheduler as Scheduler;
}

/** Runs a worker until it has failed each of `count` jobs once. */
async function failOnce(site: Site, count: number, onFail?: (job: BullJob) => void): Promise<void> {
  let failures = 0;
  const worker = site.worker("mail", fail, { concurrency: 100 });
  async function fail(job: BullJob): Promise<never> {
    // The backoff counts from the end of the attempt.
    await sleep(300);
    onFail?.(job);
    failures += 1;
    throw new Error("declined");
  }
  await expect.poll(() => failures, POLL).toBe(count);
  await worker.close();
}

async function expectCutOver(site: Site, queues: readonly string[]): Promise<string> {
  const { ended, output } = site.cutOver(queues);
  expect(await ended, output()).toBe(0);
  return output();
}

const countLeft = (queue: BullQueue): Promise<number> => queue.getJobCountByTypes(...UNFINISHED);

let consumer: Consumer;

const canRun = process.env.MESH_TEST_POSTGRES_URL && (hasRedis || process.env.CI);
describe.runIf(canRun)("the cut-over from BullMQ", { timeout: 600_000 }, () => {
  beforeAll(async () => {
    consumer = await installPacked(["bullmq", "bullmq-5", "ioredis", "pg"]);
  }, 600_000);
  afterAll(() => consumer?.remove());

  describe.each(["bullmq", "bullmq-5"])("with %s", (dependency) => {
    /** BullMQ 6 cannot create a repeatable job. */
    const hasRepeatables = dependency === "bullmq-5";
    let project: string;
    beforeAll(() => {
      project = writeProject(consumer, dependency);
    });

    it("runs each of 10 000 jobs and each occurrence once, under traffic and kills", async () => {
      const site = await openSite(project);
      const [mail, reports] = [site.queue("mail"), site.queue("{reports}")];
      const runs: Run[] = [];
      const inputOf = (n: number) => ({ n, to: `ü${n}@example.com`, tags: [n, null, { a: "" }] });
      const numberOf = (input: unknown): number => (input as { n: number }).n;
      /** The earliest time at which each job may run. */
      const dueAt: number[] = [];
      const add = (count: number, optionsOf: (i: number) => { delay?: number } & object) =>
        mail.addBulk(
          Array.from({ length: count }, (_, i) => {
            const opts = optionsOf(i);
            const n = dueAt.push(Date.now() + (opts.delay ?? 0)) - 1;
            return { name: "send", data: inputOf(n), opts };
          }),
        );

      await add(200, () => ({}));
      await add(500, () => ({ attempts: 2, backoff: { type: "fixed", delay: 45_000 } }));
      await failOnce(site, 700, ({ data }) => {
        dueAt[numberOf(data)] = numberOf(data) < 200 ? Infinity : Date.now() + 45_000;
      });
      await add(3000, () => ({}));
      await add(1000, (i) => ({ priority: 1 + (i % 5) }));
      await add(4300, (i) => ({ delay: 1000 + i * 14 }));

      const stuck = site.start(["bullmq-stuck-worker.mjs", "mail"]);
      await expect.poll(() => stuck.output().match(/taken/g), POLL).toHaveLength(5);
      const periods = new Map<string, number>();
      for (const repeat of [{ pattern: "*/2 * * * * *", tz: "Europe/Berlin" }, { every: 3000 }]) {
        const [kind, period] = repeat.every ? ["every", 3000] : ["pattern", 2000];
        await reports.upsertJobScheduler(kind, repeat, { name: "tick", data: kind });
        periods.set(kind, period);
        if (!hasRepeatables) continue;
        await reports.add("tick", `old-${kind}`, { repeat: { ...repeat, key: `old-${kind}` } });
        periods.set(`old-${kind}`, period);
      }
      const record = async ({ id, data: input }: BullJob): Promise<void> => {
        runs.push({ system: "bullmq", input, at: Date.now(), occurrence: occurrenceIn(id) });
        await sleep(50);
      };
      for (const name of ["mail", "{reports}"]) site.worker(name, record, { concurrency: 4 });
      const runsOf = (schedule: string) => runs.filter(({ input }) => input === schedule);
      for (const key of periods.keys()) await expect.poll(() => runsOf(key), POLL).not.toEqual([]);

      // During a rolling deploy, some producers still add to BullMQ.
      const mesh = meshOn(site, runs);
      await mesh.start();
      const traffic = (async () => {
        for (let i = 0; i < 1000; i += 1) {
          if (i % 2 === 0) await add(1, () => ({}));
          else await mesh.enqueue({ work: "send", input: inputOf(dueAt.push(Date.now()) - 1) });
          await sleep(10);
        }
      })();

      const first = site.cutOver(["mail", "{reports}"], "remove:3000");
      stuck.child.kill("SIGKILL");
      expect(await first.ended, first.output()).toBe("SIGKILL");
      expect(await site.cutOver(["{reports}"], "updateProgress:1").ended).toBe("SIGKILL");
      const handovers = await reports.getJobSchedulers();
      expect(handovers).toHaveLength(periods.size);
      await traffic;
      await expectCutOver(site, ["mail", "{reports}"]);
      expect([await countLeft(mail), await countLeft(reports)]).toEqual([0, 0]);
      expect(await reports.getJobSchedulers()).toEqual([]);

      const jobRuns = () => runs.filter(({ occurrence }) => occurrence === undefined);
      await expect.poll(() => jobRuns().length, POLL).toBeGreaterThanOrEqual(9800);
      dueAt.fill(Date.now(), 0, 200);
      expect((await mesh.promoteMany(FAILED_GROUP)).count).toBe(200);
      await expect.poll(() => jobRuns().length, POLL).toBeGreaterThanOrEqual(10_000);
      const endedAt = Date.now();
      const isPastEnd = ({ occurrence = 0 }: Run): boolean => occurrence > endedAt;
      for (const key of periods.keys()) {
        await expect.poll(() => runsOf(key).some(isPastEnd), POLL).toBe(true);
      }
      await mesh.stop({ drainSeconds: 60 });

      const sorted = jobRuns().sort((a, b) => numberOf(a.input) - numberOf(b.input));
      expect(dueAt).toHaveLength(10_000);
      expect(sorted.map(({ input }) => input)).toEqual(dueAt.map((_, n) => inputOf(n)));
      expect(sorted.filter(({ at }, n) => at < (dueAt[n] as number))).toEqual([]);
      expect(new Set(sorted.map(({ system }) => system)).size).toBe(2);
      for (const { key, next } of handovers) {
        const timesIn = (wanted: Run["system"]): number[] =>
          runsOf(key)
            .flatMap(({ system, occurrence = 0 }) => (system === wanted ? [occurrence] : []))
            .sort((a, b) => a - b);
        expect(Math.max(...timesIn("bullmq")), key).toBeLessThan(next);
        const times = timesIn("mesh").filter((time) => time <= endedAt);
        const [start, period] = [Math.ceil(next / 1000) * 1000, periods.get(key) as number];
        const length = Math.floor((endedAt - start) / period) + 1;
        expect(times, key).toEqual(Array.from({ length }, (_, i) => start + i * period));
      }
    });

    it("keeps due times, priorities, retries and time zones, and parks a failed job", async () => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      const retried = { attempts: 4, backoff: { type: "exponential", delay: HOUR_MS } };
      const failed = await mail.add("send", "failed");
      const backoff = await mail.add("send", "backoff", retried);
      let failedAt = 0;
      await failOnce(site, 2, ({ id }) => {
        if (id === backoff.id) failedAt = Date.now();
      });
      const delayed = await mail.add("send", "delayed", { delay: HOUR_MS, jobId: "order/7 ü" });
      const changed = await mail.add("send", "changed", { delay: HOUR_MS });
      await sleep(300);
      const changedAt = Date.now();
      await changed.changeDelay(2 * HOUR_MS);
      await mail.pause();
      for (const priority of [9, 2, 0]) await mail.add("send", priority, { priority });
      await mail.add("send", "x".repeat(300_000), { priority: 10 });
      const yearly = { pattern: "0 9 1 JAN *", endDate: Date.now() + 40_000 * HOUR_MS };
      const template = { name: "tick", data: { a: 1 }, opts: retried };
      await mail.upsertJobScheduler("a:b", { ...yearly, tz: "America/New_York" }, template);
      await mail.upsertJobScheduler("local", yearly, template);
      if (hasRepeatables) {
        await mail.add("tick", { a: 1 }, { ...retried, repeat: { ...yearly, tz: "Europe/Paris" } });
      }

      expect(await expectCutOver(site, ["mail"])).toMatch(/^\S+ had failed: declined\n$/);
      expect(await countLeft(mail)).toBe(0);
      const runs: Run[] = [];
      const mesh = meshOn(site, runs);
      const idOf = ({ id, timestamp }: BullJob): string => `bullmq:mail:${id}:${timestamp}`;
      const dueOf = async (job: BullJob) => (await mesh.job(idOf(job)))?.dueAt?.getTime();
      expect(await dueOf(delayed)).toBe(delayed.timestamp + HOUR_MS);
      expect(await dueOf(changed)).toBeGreaterThanOrEqual(changedAt + 2 * HOUR_MS);
      expect(await dueOf(backoff)).toBeGreaterThanOrEqual(failedAt + HOUR_MS);
      expect(await dueOf(backoff)).toBeLessThan(Date.now() + HOUR_MS);
      const policy = {
        backoff: { kind: "Exponential", delaySeconds: 3600, maxSeconds: 31_536_000 },
      };
      const stored = "select spec from mesh.jobs where id = $1";
      const [{ spec }] = (await site.pool.query(stored, [idOf(backoff)])).rows;
      expect(JSON.parse(spec)).toMatchObject({ ...policy, backoffLimit: 2 });

      const schedules = await mesh.schedules({ name: "tick" });
      const zones = ["America/New_York", "Asia/Tokyo", ...(hasRepeatables ? ["Europe/Paris"] : [])];
      expect(schedules.map(({ spec }) => spec.timezone).sort()).toEqual(zones);
      expect(schedules.map(({ key }) => key)).toContain("mail:a:b");
      for (const schedule of schedules) {
        const jobTemplate = { ...policy, work: "tick", input: { a: 1 }, backoffLimit: 3 };
        expect(schedule).toMatchObject({ spec: { schedule: yearly.pattern }, jobTemplate });
        expect(new Date(schedule.spec.endAt ?? 0).getTime()).toBe(yearly.endDate);
      }

      await mesh.runDue({ concurrency: 1 });
      expect(runs.map(({ input }) => input)).toEqual([0, 2, 9, "x".repeat(300_000)]);
      await mesh.promote(idOf(failed));
      await mesh.runDue();
      expect(runs.slice(4)).toMatchObject([{ input: "failed" }]);
    });

    it.each(["remove:1", "updateProgress:1", "removeJobScheduler:1", "remove:2"])(
      "repeats nothing after a kill before %s, although the Jobs have run meanwhile",
      async (killAt) => {
        const site = await openSite(project);
        const mail = site.queue("mail");
        await mail.add("send", "job");
        // Its first occurrence is due at once, so the removal of the schedule leaves that job.
        await mail.upsertJobScheduler("hourly", { every: HOUR_MS }, { name: "tick", data: "run" });
        await sleep(1000);
        const runs: Run[] = [];
        const runDue = () => meshOn(site, runs).runDue();

        expect(await site.cutOver(["mail"], killAt).ended).toBe("SIGKILL");
        // The second call deletes the Jobs whose retention has ended.
        await runDue().then(runDue);
        await expectCutOver(site, ["mail"]);
        await runDue();
        expect(runs.map(({ input }) => input).sort()).toEqual(["job", "run"]);
        expect([await countLeft(mail), await mail.getJobSchedulers()]).toEqual([0, []]);
      },
    );

    it("moves a job that an active job adds to a queue named before its own", async () => {
      const site = await openSite(project);
      const [mail, reports] = [site.queue("mail"), site.queue("reports")];
      await mail.add("send", "early");
      await reports.add("tick", "report");
      site.worker("reports", async () => {
        while (!(await reports.isPaused())) await sleep(50);
        await sleep(1000);
        await mail.add("send", "late");
      });
      await expect.poll(() => reports.getJobCountByTypes("active"), POLL).toBe(1);

      await expectCutOver(site, ["mail", "reports"]);
      const runs: Run[] = [];
      await meshOn(site, runs).runDue();
      expect(runs.map(({ input }) => input).sort()).toEqual(["early", "late"]);
    });

    it("exits with 1 if an old producer adds a job during the move", async () => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      await mail.add("send", "early");
      await meshOn(site, []).runDue();
      // The lock holds the script at its first enqueue, after it has listed the queue's jobs.
      const client = await site.pool.connect();
      await client.query("begin; lock table mesh.jobs in share mode");
      const { ended, output } = site.cutOver(["mail"]);
      const waiting = "select from pg_locks where relation = 'mesh.jobs'::regclass and not granted";
      await expect.poll(async () => (await client.query(waiting)).rowCount, POLL).toBe(1);
      await mail.add("send", "late");
      await client.query("commit");
      client.release();

      expect([await ended, output()]).toEqual([1, "jobs left in mail: 1\n"]);
      await expectCutOver(site, ["mail"]);
      expect(await countLeft(mail)).toBe(0);
    });

    it.each([
      [[], "Error: name the queues"],
      [["mail", "mial"], 'Error: Redis has no queue "mial"'],
    ])("refuses the arguments %j each time, and pauses nothing", async (names, message) => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      await mail.add("send", "job");
      for (let call = 0; call < 2; call += 1) {
        const { ended, output } = site.cutOver(names);
        expect([await ended, output()]).toEqual([1, expect.stringContaining(message)]);
      }
      expect([await mail.isPaused(), await countLeft(mail)]).toEqual([false, 1]);
    });

    it("names what it cannot move, leaves that in Redis, and moves the rest", async () => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      const child = { name: "send", queueName: "mail", data: "flow" };
      await site.addFlow({ ...child, children: [child] });
      await mail.upsertJobScheduler("limited", { every: HOUR_MS, limit: 3 }, { name: "tick" });
      await mail.upsertJobScheduler("fast", { every: 1500 }, { name: "tick" });
      await mail.upsertJobScheduler("yearly", { pattern: "0 0 1 1 *" }, { name: "report:all" });
      await mail.add("send", "plain");

      const { ended, output } = site.cutOver(["mail"]);
      expect(await ended).toBe(1);
      expect(output().match(/^mail:\S+ stays in Redis: /gm), output()).toHaveLength(4);
      expect(await countLeft(mail)).toBe(4);
      expect(await mail.getJobSchedulers()).toHaveLength(2);
      const runs: Run[] = [];
      const mesh = meshOn(site, runs);
      await mesh.runDue();
      expect(runs).toMatchObject([{ input: "plain" }]);
      const moved = { name: "report-all", jobTemplate: { work: "report:all" } };
      expect(await mesh.schedules()).toMatchObject([moved]);
    });
  });
});
