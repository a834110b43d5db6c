import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, defineWork, type JobContext, type Scheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import type { BullJob, BullQueue, Site } from "./bullmq-fixture.ts";
import {
  editScript,
  hasRedis,
  openSite,
  POLL,
  writeProject,
  writeProjectOfVersion,
} from "./bullmq-fixture.ts";
import { type Consumer, installPacked } from "./packed.ts";

// Runs the script of docs/library/bullmq.md against BullMQ and Redis.

const HOUR_MS = 3_600_000;
const UNFINISHED = ["waiting", "prioritized", "active", "delayed", "failed", "waiting-children"];
const FAILED_GROUP = { group: "bullmq-failed" };
/** The newest release, the last of version 5, and the oldest that the guide names. */
const DEPENDENCIES = ["bullmq", "bullmq-5", "bullmq-5.0"];
const YEARLY = { pattern: "0 9 1 JAN *" };

/** One run of a handler, in either system. */
interface Run {
  readonly system: "bullmq" | "mesh";
  readonly input: unknown;
  readonly at: number;
  /** The time of the occurrence, for the run of a schedule. */
  readonly occurrence: number | undefined;
  /** How many earlier occurrences the run replaces. */
  readonly missed?: number | undefined;
}

interface Template {
  readonly name: string;
  readonly data?: unknown;
  readonly opts?: object;
}

/** A moved job has the id of the BullMQ job within its own. */
function occurrenceIn(id: string): number | undefined {
  const [, time] = /repeat:.+?:(\d{13})/.exec(id) ?? [];
  return time === undefined ? undefined : Number(time);
}

/** Like `removeOnComplete`, its handlers delete a Job as soon as it has succeeded. */
function meshOn({ pool }: Site, runs: Run[]): Scheduler {
  const handler = ({ runId, input, scheduledAt, missed }: JobContext): void => {
    const occurrence = scheduledAt?.getTime() ?? occurrenceIn(runId);
    runs.push({ system: "mesh", input, at: Date.now(), occurrence, missed: missed?.count });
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

/** Each schedule of a queue in Redis, with the time of its next job. */
async function schedulesIn({ redis }: Site, queue: string): Promise<readonly number[]> {
  const key = `bull:${queue}:repeat`;
  const ids = await redis.zrange(key, 0, -1);
  return Promise.all(ids.map(async (id) => Number(await redis.zscore(key, id))));
}

/** The stored bytes of all jobs, and of the records that link the jobs of a flow. */
async function dumpJobs({ redis }: Site): Promise<Record<string, string>> {
  const keys = (await redis.keys("bull:*:job-*")).filter((key) => !key.endsWith(":lock"));
  const dump = async (key: string) => [key, (await redis.dumpBuffer(key)).toString("hex")];
  return Object.fromEntries(await Promise.all(keys.map(dump)));
}

/** A job of a flow, whose input is its id. */
function node(queueName: string, id: string, opts: object = {}, children?: readonly object[]) {
  return { name: "send", queueName, data: id, opts: { ...opts, jobId: `job-${id}` }, children };
}

async function specOf({ pool }: Site, input: unknown): Promise<Record<string, unknown>> {
  const { rows } = await pool.query("select id, spec from mesh.jobs");
  const jobs = rows.map(({ id, spec }) => ({ id, ...JSON.parse(spec) }));
  return jobs.find((job) => job.input === input);
}

let consumer: Consumer;

const canRun = process.env.MESH_TEST_POSTGRES_URL && (hasRedis || process.env.CI);
describe.runIf(canRun)("the cut-over from BullMQ", { timeout: 600_000 }, () => {
  beforeAll(async () => {
    consumer = await installPacked([...DEPENDENCIES, "ioredis", "pg"]);
  }, 600_000);
  afterAll(() => consumer?.remove());

  describe.each(DEPENDENCIES)("with %s", (dependency) => {
    /** BullMQ 6 cannot create a repeatable job. */
    const hasRepeatables = dependency !== "bullmq";
    const hasSchedulers = dependency !== "bullmq-5.0";
    /** Adds a job scheduler, or a repeatable job in a version that has none. */
    const schedule = (queue: BullQueue, id: string, repeat: object, template: Template) =>
      hasSchedulers
        ? queue.upsertJobScheduler(id, repeat, template)
        : queue.add(template.name, template.data, { ...template.opts, repeat, jobId: id });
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
        await schedule(reports, kind, repeat, { name: "tick", data: kind });
        periods.set(kind, period);
        if (!hasRepeatables || !hasSchedulers) continue;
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

      const first = site.cutOver(["mail", "{reports}"], 3000);
      stuck.child.kill("SIGKILL");
      expect(await first.ended, first.output()).toBe("SIGKILL");
      const pausedBy = Date.now();
      expect(await site.cutOver(["{reports}"], 1).ended).toBe("SIGKILL");
      expect(await schedulesIn(site, "{reports}")).toHaveLength(periods.size);
      await traffic;
      await expectCutOver(site, ["mail", "{reports}"]);
      expect([await countLeft(mail), await countLeft(reports)]).toEqual([0, 0]);
      expect(await schedulesIn(site, "{reports}")).toEqual([]);

      const jobRuns = () => runs.filter(({ occurrence }) => occurrence === undefined);
      await expect.poll(() => jobRuns().length, POLL).toBeGreaterThanOrEqual(9800);
      dueAt.fill(Date.now(), 0, 200);
      const failed = await mesh.jobs({ ...FAILED_GROUP, status: "cancelled", limit: 1000 });
      expect(failed.items).toHaveLength(200);
      for (const { id } of failed.items) await mesh.rerun(id);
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
      for (const [key, period] of periods) {
        const runsIn = (wanted: Run["system"]) => runsOf(key).filter((r) => r.system === wanted);
        const last = Math.max(...runsIn("bullmq").map(({ occurrence = 0 }) => occurrence));
        const times = runsIn("mesh")
          .flatMap(({ occurrence = 0, missed = 0 }) =>
            Array.from({ length: missed + 1 }, (_, i) => occurrence - i * period),
          )
          .sort((a, b) => a - b);
        const start = times[0] as number;
        expect([start > last, start <= pausedBy + period + 1000], key).toEqual([true, true]);
        const length = Math.floor((endedAt - start) / period) + 1;
        const all = Array.from({ length }, (_, i) => start + i * period);
        // BullMQ skips what a slow worker has missed before the pause.
        const isOwed = (time: number): boolean => time >= pausedBy && time <= endedAt;
        expect(times.filter(isOwed), key).toEqual(all.filter(isOwed));
        expect(new Set(times).size, key).toBe(times.length);
      }
    });

    it("keeps due times, priorities, retries and time zones", async () => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      const retried = { attempts: 4, backoff: { type: "exponential", delay: HOUR_MS } };
      await mail.add("send", "backoff", retried);
      let failedAt = 0;
      await failOnce(site, 1, () => {
        failedAt = Date.now();
      });
      const jobId = "order/7 ü".repeat(30);
      const delayed = await mail.add("send", "delayed", { delay: HOUR_MS, jobId });
      const changed = await mail.add("send", "changed", { delay: HOUR_MS });
      await sleep(300);
      const changedAt = Date.now();
      await changed.changeDelay(2 * HOUR_MS);
      for (const priority of [9, 2, 0]) await mail.add("send", priority, { priority });
      await (await mail.add("send", 5, { priority: 1 })).changePriority({ priority: 5 });
      await mail.add("send", "x".repeat(300_000), { priority: 10 });
      const yearly = { ...YEARLY, endDate: Date.now() + 40_000 * HOUR_MS };
      const template = { name: "tick", data: { a: 1 }, opts: retried };
      await schedule(mail, "a:b", { ...yearly, tz: "America/New_York" }, template);
      if (hasRepeatables) {
        await mail.add("tick", { a: 1 }, { ...retried, repeat: { ...yearly, tz: "Europe/Paris" } });
      }

      expect(await expectCutOver(site, ["mail"])).toBe("");
      expect(await countLeft(mail)).toBe(0);
      const runs: Run[] = [];
      const mesh = meshOn(site, runs);
      const dueOf = async (input: string) =>
        (await mesh.job((await specOf(site, input)).id as string))?.dueAt?.getTime();
      expect(await dueOf("delayed")).toBe(delayed.timestamp + HOUR_MS);
      expect(await dueOf("changed")).toBeGreaterThanOrEqual(changedAt + 2 * HOUR_MS);
      expect(await dueOf("backoff")).toBeGreaterThanOrEqual(failedAt + HOUR_MS);
      expect(await dueOf("backoff")).toBeLessThan(Date.now() + HOUR_MS);

      const schedules = await mesh.schedules({ name: "tick" });
      const zones = ["America/New_York", ...(hasRepeatables ? ["Europe/Paris"] : [])];
      expect(schedules.map(({ spec }) => spec.timezone).sort()).toEqual(zones);
      if (hasSchedulers) expect(schedules.map(({ key }) => key)).toContain("bull:mail:a:b");
      const backoff = { kind: "Exponential", delaySeconds: 3600, maxSeconds: 31_536_000 };
      const jobTemplate = { work: "tick", input: { a: 1 }, backoffLimit: 3, backoff };
      for (const moved of schedules) {
        const spec = { schedule: yearly.pattern, missed: "Latest" };
        expect(moved).toMatchObject({ spec, jobTemplate });
        expect(new Date(moved.spec.endAt ?? 0).getTime()).toBe(yearly.endDate);
      }

      await mesh.runDue({ concurrency: 1 });
      expect(runs.map(({ input }) => input)).toEqual([0, 2, 5, 9, "x".repeat(300_000)]);
    });

    it("continues each backoff where BullMQ has left it", async () => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      const backoffs = {
        exponential: { attempts: 10, backoff: { type: "exponential", delay: 60_000, jitter: 0.1 } },
        fixed: { attempts: 10, backoff: 60_000 },
        endless: { attempts: 1e9, backoff: { type: "exponential", delay: 2000 * HOUR_MS } },
      };
      const jobs: BullJob[] = [];
      for (const [data, opts] of Object.entries(backoffs)) {
        jobs.push(await mail.add("send", data, opts));
      }
      for (let attempt = 0; attempt < 3; attempt += 1) {
        await failOnce(site, 3);
        for (const { id } of jobs) await (await mail.getJob(id))?.promote();
      }

      await expectCutOver(site, ["mail"]);
      const specs = await Promise.all(Object.keys(backoffs).map((data) => specOf(site, data)));
      expect(specs).toMatchObject([
        { backoffLimit: 6, backoff: { kind: "Exponential", delaySeconds: 480, jitter: 0.1 } },
        { backoffLimit: 6, backoff: { kind: "Constant", delaySeconds: 60 } },
        { backoffLimit: 10_000, backoff: { kind: "Exponential", delaySeconds: 31_536_000 } },
      ]);
    });

    it("stores a failed job so that only `rerun` runs it", async () => {
      const site = await openSite(project);
      await site.queue("mail").add("send", "failed");
      await failOnce(site, 1);

      expect(await expectCutOver(site, ["mail"])).toMatch(/^\S+ had failed: declined\n$/);
      const runs: Run[] = [];
      const mesh = meshOn(site, runs);
      await mesh.promoteMany({ work: "send" });
      await mesh.retryMany({ work: "send" });
      await mesh.runDue();
      expect(runs).toEqual([]);
      for (const { id } of (await mesh.jobs(FAILED_GROUP)).items) await mesh.rerun(id);
      await mesh.runDue();
      expect(runs).toMatchObject([{ input: "failed" }]);
    });

    it("moves a schedule without `tz` only in the zone in which BullMQ ran it", async () => {
      const site = await openSite(project);
      vi.stubEnv("TZ", "Asia/Tokyo");
      onTestFinished(() => void vi.unstubAllEnvs());
      const mail = site.queue("mail");
      await schedule(mail, "local", YEARLY, { name: "local" });
      await schedule(mail, "utc", { ...YEARLY, utc: true }, { name: "utc" });

      const wrong = site.start(["cut-over.mjs", "mail"], { TZ: "Europe/Berlin" });
      expect([await wrong.ended, wrong.output()]).toEqual([1, expect.stringContaining("check TZ")]);
      await expectCutOver(site, ["mail"]);
      // BullMQ 6 ignores `utc`.
      expect(await meshOn(site, []).schedules()).toMatchObject([
        { name: "local", spec: { timezone: "Asia/Tokyo" } },
        { name: "utc", spec: { timezone: hasRepeatables ? "UTC" : "Asia/Tokyo" } },
      ]);
    });

    it("runs one of the occurrences that were overdue before the pause, as BullMQ does", async () => {
      const site = await openSite(project);
      const hourly = { pattern: "0 * * * *", tz: "UTC" };
      const past = Date.now() - 100 * HOUR_MS;
      const now = vi.spyOn(Date, "now").mockReturnValue(past);
      await schedule(site.queue("mail"), "hourly", hourly, { name: "tick" }).finally(() =>
        now.mockRestore(),
      );

      const startedAt = Date.now();
      await expectCutOver(site, ["mail"]);
      const runs: Run[] = [];
      await meshOn(site, runs).runDue();
      const overdue = runs.filter(({ occurrence = 0 }) => occurrence < startedAt);
      expect(overdue).toMatchObject([{ occurrence: Math.ceil(past / HOUR_MS) * HOUR_MS }]);
    });

    it("moves a schedule whose pause had more occurrences than a backfill takes", async () => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      const past = Date.now() - HOUR_MS;
      const now = vi.spyOn(Date, "now").mockReturnValue(past);
      await schedule(mail, "fast", { pattern: "* * * * * *" }, { name: "tick" }).finally(() =>
        now.mockRestore(),
      );
      await mail.pause();
      await site.redis.hset("bull:mail:meta", "cutOverAt", past);

      expect(await expectCutOver(site, ["mail"])).toContain("skips the occurrences of the pause");
      expect(await schedulesIn(site, "mail")).toEqual([]);
    });

    it("moves a schedule's failed and retried runs as Jobs, beside the schedule", async () => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      const retried = { attempts: 2, backoff: HOUR_MS };
      for (const [data, opts] of Object.entries({ failed: {}, retried })) {
        const repeat = { ...YEARLY, tz: "UTC" };
        await (await schedule(mail, data, repeat, { name: "tick", data, opts })).promote();
      }
      await failOnce(site, 2);

      await expectCutOver(site, ["mail"]);
      const mesh = meshOn(site, []);
      const statuses = (await mesh.jobs({})).items.map(({ status }) => status);
      expect(statuses.sort()).toEqual(["cancelled", "pending"]);
      expect(await mesh.schedules()).toHaveLength(2);
    });

    it("tells apart jobs and schedules that share an id", async () => {
      const site = await openSite(project);
      const same = { jobId: "same", timestamp: Date.now() };
      const queues = [site.queue("mail"), site.queue("sms"), site.queue("mail", { prefix: "eu" })];
      for (const queue of queues) {
        await queue.add("send", "same", same);
        await schedule(queue, "yearly", { ...YEARLY, tz: "UTC" }, { name: "tick" });
      }
      await expectCutOver(site, ["mail", "sms"]);
      const eu = site.start([editScript(project, 'prefix = "bull"', 'prefix = "eu"'), "mail"]);
      expect(await eu.ended, eu.output()).toBe(0);
      for (const [name, data] of [
        ["tick", "same"],
        ["send", "other"],
      ] as const) {
        await queues[0]?.add(name, data, same);
        await expectCutOver(site, ["mail"]);
      }

      const runs: Run[] = [];
      const mesh = meshOn(site, runs);
      await mesh.runDue();
      expect([runs.length, (await mesh.schedules()).length]).toEqual([5, 3]);
    });

    it.each([
      { named: ["mail", "campaigns"], hasEvents: false, stay: 16 },
      { named: ["mail"], hasEvents: false, stay: 10 },
      { named: ["campaigns"], hasEvents: true, stay: 6 },
    ])("leaves each flow whole if it is given $named", async ({ named, hasEvents, stay }) => {
      const site = await openSite(project);
      const [mail, campaigns] = [site.queue("mail"), site.queue("campaigns")];
      const later = { delay: HOUR_MS };
      const fatal = { failParentOnFailure: true };
      const flows = [
        node("campaigns", "failed", {}, [
          node("mail", "bad-1", fatal),
          ...["ann", "bob", "cy"].map((to) => node("mail", to, { ...fatal, ...later })),
        ]),
        node("campaigns", "released", {}, [node("mail", "good-1", { removeOnComplete: true })]),
        node("campaigns", "ignoring", {}, [
          node("mail", "bad-2", { ignoreDependencyOnFailure: true }),
        ]),
        node("campaigns", "blocked", {}, [node("mail", "bad-3"), node("mail", "good-2")]),
        node("campaigns", "root", {}, [
          node("mail", "middle", {}, [node("mail", "leaf", later), node("mail", "good-3")]),
        ]),
        node("mail", "delayed", later, [node("mail", "good-4")]),
        node("campaigns", "dropping", {}, [
          node("mail", "bad-4", { removeDependencyOnFailure: true }),
        ]),
      ];
      for (const flow of flows) await site.addFlow(flow);
      let ended = 0;
      const worker = site.worker("mail", async ({ data }) => {
        ended += 1;
        if (String(data).startsWith("bad")) throw new Error("no such address");
      });
      await expect.poll(() => ended, POLL).toBe(8);
      await worker.close();
      const [before, left] = [
        await dumpJobs(site),
        await Promise.all([mail, campaigns].map(countLeft)),
      ];
      for (const name of named) await site.queue(name).add("send", "plain");
      // BullMQ keeps only the newest events.
      if (!hasEvents) await site.redis.del("bull:mail:events", "bull:campaigns:events");

      const { ended: code, output } = site.cutOver(named);
      expect(await code).toBe(1);
      expect(output().match(/stays in Redis: it is in a flow/g), output()).toHaveLength(stay);
      expect(await dumpJobs(site)).toEqual(before);
      expect(await Promise.all([mail, campaigns].map(countLeft))).toEqual(left);
      const { items } = await meshOn(site, []).jobs({});
      expect(items).toHaveLength(named.length);
    });

    it("leaves a parent whose last child ends in the pause, for the old workers", async () => {
      const site = await openSite(project);
      const [mail, campaigns] = [site.queue("mail"), site.queue("campaigns")];
      await site.addFlow(node("campaigns", "parent", {}, [node("mail", "child")]));
      const ran: unknown[] = [];
      site.worker("campaigns", async ({ data }) => ran.push(data));
      site.worker("mail", async ({ data }) => {
        while (!(await mail.isPaused())) await sleep(50);
        ran.push(data);
      });
      await expect.poll(() => mail.getJobCountByTypes("active"), POLL).toBe(1);

      expect(await site.cutOver(["campaigns", "mail"]).ended).toBe(1);
      await campaigns.resume();
      await expect.poll(() => ran, POLL).toEqual(["child", "parent"]);
      await expectCutOver(site, ["campaigns", "mail"]);
      expect((await meshOn(site, []).jobs({})).items).toEqual([]);
    });

    it.each([1, 2, 3])(
      "repeats nothing after a kill before removal %i, although the Jobs have run meanwhile",
      async (killAt) => {
        const site = await openSite(project);
        const mail = site.queue("mail");
        await mail.add("send", "failed");
        await failOnce(site, 1);
        await mail.add("send", "job");
        // Its first occurrence is due at once.
        const hourly = { every: HOUR_MS, ...(!hasSchedulers && { immediately: true }) };
        await schedule(mail, "hourly", hourly, { name: "tick", data: "run" });
        await sleep(1000);
        const runs: Run[] = [];
        const runDue = () => meshOn(site, runs).runDue();

        expect(await site.cutOver(["mail"], killAt).ended).toBe("SIGKILL");
        // The second call deletes the Jobs whose retention has ended.
        await runDue().then(runDue);
        await expectCutOver(site, ["mail"]);
        await runDue();
        expect(runs.map(({ input }) => input).sort()).toEqual(["job", "run"]);
        expect([await countLeft(mail), await schedulesIn(site, "mail")]).toEqual([0, []]);
        expect((await meshOn(site, []).jobs(FAILED_GROUP)).items).toHaveLength(1);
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
      [["mail", "held"], 'Error: queue "held" is paused'],
    ])("refuses the arguments %j each time, and pauses nothing", async (names, message) => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      await mail.add("send", "job");
      await site.queue("held").pause();
      for (let call = 0; call < 2; call += 1) {
        const { ended, output } = site.cutOver(names);
        expect([await ended, output()]).toEqual([1, expect.stringContaining(message)]);
      }
      expect([await mail.isPaused(), await countLeft(mail)]).toEqual([false, 1]);
    });

    it.each(["4.18.2", "7.0.0"])("refuses BullMQ %s, and pauses nothing", async (version) => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      await mail.add("send", "job");
      const script = join(writeProjectOfVersion(project, version), "cut-over.mjs");
      const { ended, output } = site.start([script, "mail"]);
      expect([await ended, output()]).toEqual([
        1,
        expect.stringContaining(`found BullMQ ${version}`),
      ]);
      expect([await mail.isPaused(), await countLeft(mail)]).toEqual([false, 1]);
    });

    it("names what it cannot move, leaves that in Redis, and moves the rest", async () => {
      const site = await openSite(project);
      const mail = site.queue("mail");
      await mail.add("send", "custom", { attempts: 2, backoff: { type: "linear" } });
      await schedule(mail, "limited", { every: HOUR_MS, limit: 3 }, { name: "tick" });
      await schedule(mail, "fast", { every: 1500 }, { name: "tick" });
      await schedule(mail, "yearly", { ...YEARLY, tz: "UTC" }, { name: "report:all" });
      await mail.add("send", "plain");

      const { ended, output } = site.cutOver(["mail"]);
      expect(await ended).toBe(1);
      expect(output().match(/^mail:\S+ stays in Redis: /gm), output()).toHaveLength(3);
      expect(await countLeft(mail)).toBe(3);
      expect(await schedulesIn(site, "mail")).toHaveLength(2);
      const runs: Run[] = [];
      const mesh = meshOn(site, runs);
      await mesh.runDue();
      expect(runs).toMatchObject([{ input: "plain" }]);
      const moved = { name: "report-all", jobTemplate: { work: "report:all" } };
      expect(await mesh.schedules()).toMatchObject([moved]);
    });
  });
});
