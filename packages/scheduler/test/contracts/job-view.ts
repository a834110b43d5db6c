import { readFileSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext, type WorkContext } from "../../src/index.ts";
import { summaryOf } from "../../src/inspect/views.ts";
import { factsOf, readJob } from "../../src/model/job-state.ts";
import { queuedFrom } from "../../src/model/phase.ts";
import { WRITTEN_AT } from "../fixtures/e67ec33/read.ts";
import { claimJobs } from "../support/claims.ts";
import { databaseOf, remoteJobsOf } from "../support/internal-stores.ts";
import { waitUntil } from "../support/time.ts";
import type { TestDatabase } from "./released-store.ts";

const NOW = WRITTEN_AT + 123;
const iso = (at?: number) => (at === undefined ? null : new Date(at).toISOString());

/** What the SQL view of Jobs shows, on either database. */
export function jobViewContract(
  kind: "sqlite" | "postgres",
  create: (contents: "released" | "empty") => Promise<TestDatabase>,
) {
  async function setUp(contents: "released" | "empty") {
    const store = (await create(contents)).store(() => NOW);
    const failTwice = ({ attempt, input }: WorkContext) => {
      if (attempt < 3) throw new Error(`attempt ${attempt}: ${input}`);
    };
    const scheduler = createScheduler({ store, work: { failTwice }, onEvent: () => undefined });
    onTestFinished(() => scheduler.stop());
    await scheduler.schedules();
    const { exec, table } = databaseOf(store);
    const from = `from ${table("job_view")} v where id = $1 and namespace = $2`;
    async function view(id: string, namespace = "default") {
      const columns = kind === "sqlite" ? "*" : "row_to_json(v)::text as json";
      const [found] = await exec(`select ${columns} ${from}`, [id, namespace]);
      if (kind === "sqlite") return { ...found, input: JSON.parse(found?.input as string) };
      return JSON.parse(found?.json as string, (key, value) =>
        key.endsWith("_at") && value !== null ? iso(Date.parse(value)) : value,
      );
    }
    return { store, scheduler, view };
  }

  it("the view agrees with the library on Jobs in every state", async () => {
    const { store, view } = await setUp("released");
    const records = await store.listJobs({ limit: 1000 });
    expect(new Set(records.map(({ status }) => status)).size).toBe(5);
    for (const record of records) {
      const { job, tasks } = readJob(record);
      const { attempts, firstStartedAt: startedAt, endedAt } = summaryOf(record);
      expect(await view(job.id, job.namespace)).toEqual({
        namespace: job.namespace,
        id: job.id,
        work: job.spec.work,
        status: job.status,
        input: job.spec.input ?? null,
        attempts,
        last_error: tasks.findLast((task) => task.actualStatus === "failed")?.message ?? null,
        reason: job.reason ?? null,
        schedule: record.scheduleUid === undefined ? null : job.id.split("-")[0],
        scheduled_at: iso(factsOf(record).scheduledAt),
        created_at: iso(job.createdAt),
        due_at: iso(record.dueAt),
        started_at: iso(startedAt),
        finished_at: iso(endedAt),
        worker: tasks.at(-1)?.nodeId ?? null,
        lease_expires_at: iso(record.leaseExpiresAt),
      });
    }
  });

  it("the view shows any input as JSON", async () => {
    const { scheduler, view } = await setUp("empty");
    const plain = [
      true,
      null,
      1e300,
      0.1 + 0.2,
      "",
      "17",
      "🙂",
      "\\u0000",
      "C:\\udo\\",
      [{ a: [] }],
    ];
    const cases = [
      ...plain.map((input) => [input, input]),
      ["a\0\0b", "a\\u0000\\u0000b"],
      ["\\\0", "\\\\u0000"],
      [{ "\udc00": "🙂\ud83d" }, { "\\udc00": "🙂\\ud83d" }],
    ];
    for (const [input, asJsonb] of cases) {
      const { id } = await scheduler.enqueue({ work: "failTwice", input });
      expect((await view(id)).input).toEqual(kind === "sqlite" ? input : asJsonb);
    }
  });

  it("the view keeps the last error of a Job that succeeded later", async () => {
    const { store, scheduler, view } = await setUp("empty");
    await scheduler.enqueue({
      id: "a",
      work: "failTwice",
      input: "timeout",
      backoffLimit: 2,
    });
    await scheduler.start();
    await waitUntil(async () => (await view("a")).status === "succeeded");
    expect(await view("a")).toMatchObject({
      attempts: 3,
      last_error: expect.stringContaining("attempt 2: timeout"),
      finished_at: iso(NOW),
    });
    // Workers clean their messages, but stored ones may come from elsewhere.
    const { exec, table } = databaseOf(store);
    const escapes = "\\u0000 \\ud800 end";
    await exec(`update ${table("jobs")} set history = replace(history, 'timeout', $1)`, [escapes]);
    expect((await view("a")).last_error).toContain(escapes);
  });

  it("the view counts a claimed retry, but no assignment that has not started", async () => {
    const { store, view } = await setUp("released");
    const [retry] = await store.loadJobs([{ namespace: "default", id: "backing-off" }]);
    if (retry === undefined) throw new Error("the fixture has no retry");
    await store.saveJobs([
      { before: retry, next: { ...retry, version: retry.version + 1, ...queuedFrom(NOW) } },
    ]);
    await claimJobs(store, { works: ["flaky"], worker: "local", limit: 1, leaseMs: 5 });
    expect(await view("backing-off")).toMatchObject({
      attempts: 2,
      worker: "local",
      started_at: iso(retry.createdAt),
      lease_expires_at: iso(NOW + 5),
    });
    await remoteJobsOf(store).place({ works: ["remote"], limit: 100 }, (jobs) =>
      jobs.map((job) => ({ job, worker: "node" })),
    );
    expect(await view("pending")).toMatchObject({
      attempts: 0,
      worker: "node",
      due_at: null,
      started_at: null,
      lease_expires_at: null,
    });
  });

  it("a Job's start is its first start, however often it waits", async () => {
    let now = NOW;
    const store = (await create("empty")).store(() => now);
    const seen: unknown[] = [];
    const look = async (): Promise<void> => {
      const { exec, table } = databaseOf(store);
      const [row] = await exec(`select started_at, attempts from ${table("job_view")}`, []);
      const { startedAt } = (await scheduler.job("a")) ?? {};
      const since = (at: unknown): number => (new Date(at as Date).getTime() - NOW) / 1000;
      seen.push([since(row?.started_at), since(startedAt), row?.attempts]);
    };
    const waits = async ({ step, attempt }: HandlerContext): Promise<void> => {
      await step("first", () => {}, { delaySeconds: 60 });
      await step("second", look, { delaySeconds: 60 });
      if (attempt === 1) throw new Error("try again");
      await step("third", () => {}, { delaySeconds: 60 });
    };
    const scheduler = createScheduler({ store, work: { waits }, onEvent: () => undefined });
    onTestFinished(() => scheduler.stop());
    await scheduler.enqueue({
      work: "waits",
      id: "a",
      backoffLimit: 1,
      attemptDeadlineSeconds: 30,
    });
    for (let minute = 0; minute < 4; minute += 1) {
      now = NOW + minute * 60_000;
      await scheduler.runDue();
      await look();
    }
    // Each row has the view's start, the start of the last attempt, and the number of attempts.
    expect(seen).toEqual([
      [0, 0, 0],
      [0, 0, 0],
      [0, 0, 1],
      [0, 120, 1],
      [0, 120, 2],
    ]);
    expect((await scheduler.job("a"))?.status).toBe("succeeded");
  });

  it("the manual describes every column, and its queries run", async () => {
    const { store } = await setUp("released");
    const { exec, table } = databaseOf(store);
    const page = readFileSync(new URL("../../../../docs/library/sql.md", import.meta.url), "utf8");
    const section = page.split(/^#+ /m).find((text) => text.startsWith("`job_view`"));
    const [row] = await exec(`select * from ${table("job_view")} limit 1`, []);
    for (const column of Object.keys(row as object)) expect(section).toContain(`\`${column}\``);
    const queries = page.match(/^select [^;]*/gm)?.filter((sql) => sql.includes(table("job_view")));
    expect(queries).not.toHaveLength(0);
    for (const sql of queries ?? []) await exec(sql, []);
  });
}
