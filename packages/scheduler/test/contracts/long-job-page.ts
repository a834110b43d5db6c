import type { QueueJobPage } from "@mesh/views";
import { describe, expect, it } from "vitest";
import type { HandlerContext, WorkDefinition } from "../../src/index.ts";
import { operationName } from "../../src/model/journal-entries.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { serviceOn } from "../support/dashboard.ts";
import { databaseOf } from "../support/internal-stores.ts";
import { bytesIn, type MakeMeteredStore } from "./byte-bounds.ts";

type Handler = (context: HandlerContext) => unknown;

const range = (length: number): readonly number[] => Array.from({ length }, (_, i) => i + 1);
const failWith = (message: string) => (): never => {
  throw new Error(message);
};

/** Runs `handler` as the Job `a`. */
async function worldOf(make: MakeMeteredStore, handler: Handler | WorkDefinition, input?: unknown) {
  const read = { rows: 0, bytes: 0 };
  const received = (rows: readonly object[]): void => {
    read.rows += rows.length;
    read.bytes += bytesIn(rows.flatMap((row) => Object.values(row)));
  };
  const work = { agent: handler, tool() {} };
  const service = await serviceOn((now) => make(now, { sent() {}, received }), { work });
  const { scheduler, store, get } = service;
  await scheduler.enqueue({ work: "agent", id: "a", input });
  await scheduler.runDue();
  return {
    ...service,
    page: (query = {}): Promise<QueueJobPage> => get("queue/jobs/a", query, scheduler),
    async readBy(call: () => Promise<unknown>) {
      const before = { ...read };
      await call();
      return { rows: read.rows - before.rows, bytes: read.bytes - before.bytes };
    },
    /** Stores steps without running them, which is faster. */
    async addSteps(keys: readonly (string | number)[], value: unknown = "x".repeat(1_000)) {
      const [job] = (await store.loadJobs([{ namespace: "default", id: "a" }])) as [JobRecord];
      const entries = keys.map((key) => ({
        kind: "step" as const,
        name: operationName("step", "model", `${key}`),
        value: JSON.stringify({ value }),
        at: store.now(),
      }));
      await store.jobData.tryWriteSteps(entries.map((entry) => ({ job, entry })));
    },
  };
}

export function longJobPageContract(name: string, make: MakeMeteredStore): void {
  describe(`a long Job on ${name}`, { timeout: 120_000 }, () => {
    const endings: Readonly<Record<string, Handler>> = {
      "waits for a message": ({ receive }) => receive("reply", { timeoutSeconds: 60 }),
      "waits for a step": ({ step }) => step("later", () => 1, { delaySeconds: 60 }),
      "has snoozed": ({ snooze }) => snooze({ seconds: 60, reason: "busy" }),
      "has failed": failWith("down"),
    };

    it.each(Object.keys(endings))("that %s costs what a short one does", async (ending) => {
      const costsOf = async (steps: number) => {
        const { scheduler, get, post, page, readBy, addSteps } = await worldOf(make, (context) => {
          context.progress({ turn: 1 });
          return endings[ending]?.(context);
        });
        await addSteps(range(steps).map((i) => 10_000 + i));
        const costs = {
          job: await readBy(() => scheduler.job("a", { steps: false })),
          whyJob: await readBy(() => scheduler.whyJob("a")),
          jobs: await readBy(() => scheduler.jobs({ includeProgress: true })),
        };
        await page();
        return {
          ...costs,
          page: await readBy(page),
          firstPage: await readBy(() => page({ step: "1" })),
          list: await readBy(() => get("queue/jobs", {}, scheduler)),
          cancel: await readBy(() => post("jobs/a/cancel", {}, scheduler)),
          waitFor: await readBy(() => scheduler.waitFor("a")),
          end: await readBy(() => scheduler[ending === "has failed" ? "retry" : "delete"]("a")),
        };
      };
      const [short, long] = [await costsOf(200), await costsOf(2_000)];
      for (const [call, { rows, bytes }] of Object.entries(long)) {
        const other = short[call as keyof typeof short];
        expect(rows, call).toBeLessThanOrEqual(other.rows + 5);
        expect(bytes, call).toBeLessThanOrEqual(other.bytes + 2_000);
      }
    });

    it("is read once by concurrent requests, and afterwards only its new steps", async () => {
      const { scheduler, get, page, readBy, addSteps } = await worldOf(make, failWith("down"));
      await addSteps(range(2_000));
      const list = () => get("queue/jobs", {}, scheduler);
      expect((await readBy(() => Promise.all([page(), page(), list()]))).rows).toBeLessThan(2_500);
      await addSteps(["new"]);
      expect((await readBy(page)).rows).toBeLessThan(80);
      expect((await page()).steps.at(-1)?.label).toBe("model new");
    });

    it("has each call and wait on one of its pages, and counts all its children", async () => {
      const { scheduler, page, send } = await worldOf(make, async ({ step, children, receive }) => {
        for (const turn of range(51)) {
          const key = `${turn}`;
          await step("model", () => turn, { key });
          await children("tool", [{ work: "tool" }], { key });
          await receive("reply", { key, timeoutSeconds: 60 });
        }
      });
      for (const turn of range(50)) {
        await scheduler.send("a", "reply", turn);
        await scheduler.runDue();
      }
      const newest = await page();
      expect(newest.paging).toMatchObject({ first: 103, total: 152, failed: { total: 0 } });
      expect(newest.waits.at(-1)).toMatchObject({ label: "reply 51", isCurrent: true });
      expect(newest.createdChildren).toBe(51);
      expect(await page({ step: "999" })).toEqual(newest);
      const pages = await Promise.all(["1", "51", "101"].map((step) => page({ step })));
      const labels = range(50).flatMap((turn) => [
        `model ${turn}`,
        `tool ${turn}`,
        `reply ${turn}`,
      ]);
      expect(pages.flatMap(({ steps }) => steps.map(({ label }) => label))).toEqual(labels);
      const waits = pages.flatMap((one) => one.waits.filter(({ kind }) => kind === "message"));
      expect(waits.map(({ label, endedAt }) => endedAt && label)).toEqual(
        range(50).map((turn) => `reply ${turn}`),
      );
      for (const step of ["0", "x", "1.5"])
        expect((await send("GET", "queue/jobs/a", { step })).status).toBe(400);
    });

    it("lists each step that has failed once, in pages, and names the awaited one", async () => {
      const backoff = { kind: "Constant", delaySeconds: 60 } as const;
      const { page } = await worldOf(make, async ({ step }) => {
        for (const turn of range(60)) {
          const key = `${turn}`;
          await step("model", () => turn, { key });
          const options = turn % 2 === 0 ? { key, backoffLimit: 0 } : { key };
          await step("tool", failWith(`no ${turn}`), options).catch(() => {});
        }
        await step("notify", failWith("later"), { backoff, backoffLimit: 1 });
      });
      const oldest = await page({ step: "1", failed: "1" });
      expect(oldest.awaitedStep).toMatchObject({ label: "notify", isCurrent: true });
      expect(oldest.canPromote).toBeUndefined();
      expect(oldest.paging?.failed).toMatchObject({
        first: 1,
        total: 61,
        items: range(50).map((i) => ({ label: `tool ${i}`, message: `no ${i}`, stepsBefore: i })),
      });
      expect((await page()).paging?.failed.items.at(-1)).toMatchObject({ label: "notify" });
    });

    it("hides the secrets that only its input or a step of another page reveals", async () => {
      const quoted = "s3cret-input s3cret-step s3cret-large s3cret-progress";
      const handler: Handler = async ({ step, log, progress }) => {
        await step("login", () => ({ password: "s3cret-step" }));
        await step("accessToken", () => "s3cret-named");
        await step("rows", () => ({ html: "x".repeat(200_000), token: "s3cret-large" }));
        for (const i of range(150)) await step("model", () => i, { key: `${i}` });
        progress({ token: "s3cret-progress" });
        log(quoted);
        await step("tool", failWith(quoted), { key: "s3cret-named" }).catch(() => {});
        await step("echo", () => quoted, { key: "s3cret-named" });
        throw new Error(quoted);
      };
      const { get, page } = await worldOf(make, handler, { apiKey: "s3cret-input" });
      const masked = Array(4).fill("[redacted]").join(" ");
      const shown = await page();
      expect(shown.steps.at(-1)).toMatchObject({ label: "echo [redacted]", result: masked });
      expect(shown.paging?.failed.items).toMatchObject([{ message: masked }]);
      const others = [get("queue/jobs"), get("queue/failures"), page({ step: "1" })];
      expect(JSON.stringify([shown, await Promise.all(others)])).not.toContain("s3cret");
      expect((await get("queue/jobs", { search: "s3cret-step" })).items).toEqual([]);
    });

    it("shows a patch with its result", async () => {
      const { scheduler, page } = await worldOf(make, ({ patched }) => patched("token"));
      expect((await page()).steps).toMatchObject([{ kind: "patch", label: "token", result: true }]);
      const { steps } = (await scheduler.job("a")) ?? {};
      expect(steps).toMatchObject([{ name: "token (patch)", result: true }]);
    });

    it("keeps the places and the secrets of undone and forgotten steps", async () => {
      const { scheduler, get } = await worldOf(make, {
        async handler({ step }) {
          await step("book", () => ({ token: "s3cret-undone" }));
          await step("login", () => ({ token: "s3cret-forgotten" }));
          for (const i of range(600)) await step("model", () => i, { key: `${i}` });
          throw new Error("s3cret-undone s3cret-forgotten");
        },
        undo: { book() {} },
      });
      await scheduler.runDue();
      const first: QueueJobPage = await get("queue/jobs/a", { step: "1" });
      expect(first.paging).toMatchObject({ first: 1, total: 602 });
      expect(first.steps.slice(0, 2)).toMatchObject([
        { label: "book", status: "undone" },
        { label: "login", status: "forgotten" },
      ]);
      expect(JSON.stringify([first, await get("queue/jobs")])).not.toContain("s3cret");
    });

    it("follows a step that is overwritten, deleted, or committed after a later one", async () => {
      const { store, clock, page, addSteps } = await worldOf(make, failWith("s3cret-1 s3cret-2"));
      await addSteps(["late"], { token: "s3cret-1" });
      await addSteps(range(1_200));
      const { exec, table } = databaseOf(store);
      const move = (from: string, to: string) =>
        exec(`update ${table("job_data")} set id = $2 where id = $1 and name = $3`, [
          from,
          to,
          operationName("step", "model", "late"),
        ]);
      const shown = async () => {
        const { paging, list } = await page();
        return [paging?.total, list[0]?.message?.split("\n")[0]];
      };
      await move("a", "elsewhere");
      expect(await shown()).toEqual([1_200, "Error: s3cret-1 s3cret-2"]);
      await move("elsewhere", "a");
      expect(await shown()).toEqual([1_201, "Error: [redacted] s3cret-2"]);
      clock.now += 1;
      await addSteps([700], { token: "s3cret-2" });
      expect(await shown()).toEqual([1_201, "Error: [redacted] [redacted]"]);
      await move("a", "elsewhere");
      expect((await shown())[0]).toBe(1_200);
      await addSteps(["last"]);
      await shown();
      const last = [operationName("step", "model", "last")];
      await exec(`delete from ${table("job_data")} where name = $1`, last);
      clock.now += 1;
      await addSteps(["again"], { token: "s3cret-1" });
      expect(await shown()).toEqual([1_201, "Error: [redacted] [redacted]"]);
    });
  });
}
