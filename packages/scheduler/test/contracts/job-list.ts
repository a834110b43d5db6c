import { describe, expect, it } from "vitest";
import { defineWork } from "../../src/index.ts";
import { failWith, hang, type MakeStore, START, serviceOn } from "../support/dashboard.ts";
import { databaseOf } from "../support/internal-stores.ts";
import { waitUntil } from "../support/time.ts";

const failing = (error: string) => ({ work: "mail", backoffLimit: 0, input: { error } });
const iso = (at: number) => new Date(at).toISOString();

export function jobListContract(name: string, make: MakeStore): void {
  describe(`the dashboard's Job list on ${name}`, () => listing(make));
  describe(`redact on ${name}`, () => redacting(make));
}

async function withSteps(make: MakeStore) {
  const service = await serviceOn(make, { work: { mail: failWith } });
  const steps = async (path: string, query: Record<string, string>) => {
    const counts: number[] = [];
    let cursor: string | undefined;
    do {
      const step = await service.post(path, { ...query, cursor });
      counts.push(step.count);
      cursor = step.cursor;
    } while (cursor);
    return counts;
  };
  return { ...service, steps };
}

function listing(make: MakeStore): void {
  it("cancels a group in steps, but no Job that came after the confirmation", async () => {
    const { enqueue, get, post, steps, clock } = await withSteps(make);
    await enqueue(1200, (i) => ({ work: "mail", group: i % 2 ? "acme" : "other" }));
    const filter = { status: "pending", group: "acme" };
    const { count, asOf } = await post("queue/cancel", { ...filter, dryRun: "true" });
    expect(count).toBe(600);
    clock.now += 1;
    await enqueue(1, () => ({ work: "mail", group: "acme" }));
    expect(await steps("queue/cancel", { ...filter, asOf })).toEqual([500, 100]);
    expect(await get("queue/totals", { group: "acme" })).toMatchObject({
      counts: { pending: 1, cancelled: 600 },
      capped: [],
    });
  });

  it.each([
    ["cancel", "pending"],
    ["promote", "pending"],
    ["retry", "failed"],
    ["delete", "failed"],
  ] as const)(
    "%sMany takes a group by its whole name, the list by a part",
    async (verb, status) => {
      const { scheduler, enqueue, get, post } = await withSteps(make);
      const groups = ["shop", "Demo", "academo-hub", "demo-2", "new-demo"];
      await enqueue(groups.length, (i) => ({
        ...failing(i === 0 ? "no demo@example.org" : "down"),
        group: groups[i],
        delaySeconds: status === "pending" ? 60 : 0,
      }));
      await scheduler.runDue();
      const filter = { status, search: "DEMO" };
      const dryRun = { ...filter, dryRun: "true" };
      expect((await get("queue/jobs", filter)).items).toHaveLength(5);
      expect((await post(`queue/${verb}`, dryRun)).count).toBe(5);
      expect((await post(`${verb}-many`, dryRun)).count).toBe(2);
      expect(await scheduler[`${verb}Many`](filter)).toEqual({ count: 2 });
      expect(await scheduler[`${verb}Many`]({ ...filter, search: "academo" })).toEqual({
        count: 0,
      });
      expect((await post(`queue/${verb}`, filter)).count).toBe(3);
    },
  );

  it("cancels no Job that was retried or has started since the confirmation", async () => {
    const { scheduler, connect, enqueue, steps, clock } = await withSteps(make);
    await enqueue(3, () => failing("down"));
    await scheduler.runDue();
    await enqueue(2, (i) => ({ work: i ? "slow" : "other" }));
    const asOf = iso(clock.now);
    clock.now += 1000;
    await scheduler.retryMany({});
    await connect({ work: { slow: hang } }).start();
    await waitUntil(async () => (await scheduler.counts()).slow?.running === 1);
    expect(await steps("queue/cancel", { status: "running", asOf })).toEqual([0]);
    expect(await steps("queue/cancel", { status: "pending", asOf })).toEqual([1]);
    expect(await steps("queue/cancel", { status: "running" })).toEqual([1]);
  });

  it("selects queued Jobs by their wait reason, or by text copied from their input", async () => {
    const { enqueue, get, steps } = await withSteps(make);
    await enqueue(5, (i) => ({ work: "mail", startAt: START + i - 2, input: { n: 1000 + i } }));
    const filter = { status: "pending", waiting: "delayed" };
    expect((await get("queue/jobs", { ...filter, waiting: "due" })).items).toHaveLength(3);
    expect((await get("queue/jobs", { search: '"n": 1003' })).items).toHaveLength(1);
    expect(await steps("queue/cancel", { ...filter, dryRun: "true" })).toEqual([2]);
    expect(await steps("queue/cancel", filter)).toEqual([2]);
  });

  it("refuses bad filters and read-only users, and changes nothing", async () => {
    const { scheduler, connect, send } = await withSteps(make);
    await scheduler.enqueue({ work: "mail" });
    const status = "pending";
    for (const [method, path, query, word] of [
      ["POST", "queue/cancel", {}, "status"],
      ["POST", "queue/retry", { status }, "failed"],
      ["POST", "queue/cancel", { status, gruop: "a" }, "group"],
      ["POST", "queue/cancel", { status, search: "" }, "search"],
      ["POST", "queue/cancel", { status, dryRun: "yes" }, "dryRun"],
      ["POST", "queue/cancel", { status, asOf: "soon" }, "asOf"],
      ["GET", "queue/jobs", { cursor: "x" }, "cursor"],
      ["GET", "queue/totals", { search: "x" }, "search"],
      ["GET", "queue/activity", { range: "year" }, "week"],
    ] as const) {
      const response = await send(method, path, query);
      expect([response.status, await response.text()]).toEqual([
        400,
        expect.stringContaining(word),
      ]);
    }
    const reader = connect({ authorize: () => "read" });
    expect((await send("POST", "queue/cancel", { status }, reader)).status).toBe(403);
    expect((await scheduler.counts()).mail?.pending).toBe(1);
  });
}

function redacting(make: MakeStore): void {
  const input = { user: "ada", accounts: [{ Password: "s3cret-in" }] };
  async function opened() {
    const seen: unknown[] = [];
    const login = defineWork({
      async handler(context) {
        seen.push(context.input);
        await context.step("fetch", () => ({ password: "s3cret-step" }));
        context.progress({ password: "s3cret-progress" });
        context.log("trying s3cret-in, then s3cret-step");
        if (context.runId === "good") return { password: "s3cret-out", isNew: true };
        throw new Error("s3cret-in and s3cret-step were refused");
      },
    });
    const service = await serviceOn(make, { work: { login } });
    const jobTemplate = { work: "login", input, backoffLimit: 0 };
    await service.scheduler.apply({ name: "nightly", schedule: "1 12 * * *", jobTemplate });
    await service.enqueue(2, (i) => ({ ...jobTemplate, id: i ? "good" : "bad" }));
    service.clock.now += 60_000;
    await service.scheduler.runDue();
    return { ...service, seen };
  }

  it("hides the values in every response", async () => {
    const { get, connect, clock } = await opened();
    const lists = [
      "queue/jobs",
      "queue/failures",
      "job-list",
      "jobs",
      "runs",
      "schedules",
      "attention",
    ];
    for (const path of [
      ...lists,
      "queue/jobs/good",
      "queue/jobs/bad",
      "jobs/bad",
      "schedules/nightly/why",
    ]) {
      const query = path.endsWith("why") ? { at: iso(clock.now) } : {};
      expect(
        JSON.stringify(await get(path, query, connect({ redact: ["!password"] }))),
        path,
      ).toContain("s3cret");
      expect(JSON.stringify(await get(path, query)), path).not.toContain("s3cret");
    }
    expect(await get("queue/jobs/good")).toMatchObject({
      input: { user: "ada", accounts: [{ Password: "[redacted]" }] },
      result: { isNew: true },
      logs: [{ text: "trying [redacted], then [redacted]" }],
    });
  });

  it.each([
    ["s3cret", 0],
    ['"user": "ada"', 2],
  ])("a search for %s finds %i failures on every route", async (search, count) => {
    const { get, post } = await opened();
    const filter = { search, status: "failed" };
    for (const path of ["queue/jobs", "job-list"])
      expect((await get(path, filter)).items).toHaveLength(count);
    for (const path of ["queue/retry", "retry-many"])
      expect((await post(path, { ...filter, dryRun: "true" })).count).toBe(count);
  });

  it("lists the other Jobs beside one that is unreadable or deeply nested", async () => {
    const { store, get } = await opened();
    const result = `{"value":${"[".repeat(3000)}${"]".repeat(3000)}}`;
    const records = await store.loadJobs([{ namespace: "default", id: "bad" }]);
    await store.saveJobs(
      records.map((before) => ({
        before,
        next: { ...before, version: before.version + 1, history: '{"tasks":1}', result },
      })),
    );
    expect((await get("queue/jobs")).items).toHaveLength(3);
    expect((await get("queue/failures")).groups).toHaveLength(2);
  });

  it("leaves stored Jobs unredacted, and shows the dashboard's own changes at once", async () => {
    const { scheduler, get, post, seen } = await opened();
    const [{ error }] = (await get("queue/failures", {}, scheduler)).groups;
    await post("queue/retry", { status: "failed", error }, scheduler);
    expect((await get("queue/failures", {}, scheduler)).groups).toEqual([]);
    expect((await scheduler.job("bad"))?.message).toContain("s3cret-in");
    await post("runs/good/rerun");
    await post("schedules/nightly/trigger");
    await scheduler.runDue();
    expect(seen).toEqual(Array(7).fill(input));
  });
}

/** The Job list at the bounds of its counts and searches. */
export function jobListVolumeContract(name: string, make: MakeStore): void {
  describe(`the dashboard's list of many Jobs on ${name}`, () => {
    it("groups failures by error, and retries exactly those that were confirmed", async () => {
      const { scheduler, enqueue, get, post, steps, clock } = await withSteps(make);
      await enqueue(700, (i) => failing(`order ${i}: HTTP ${i % 7 ? 503 : 429}`));
      await scheduler.enqueue({ ...failing("order 1: HTTP 503"), startAt: START + 1000 });
      await scheduler.runDue({ concurrency: 100 });
      const error = "Error: order *: HTTP 503";
      expect(await get("queue/failures")).toMatchObject({
        groups: [{ error, count: 600, handlers: ["mail"] }, { count: 100 }],
        others: 0,
      });
      const filter = { status: "failed", error };
      const { count, asOf } = await post("queue/retry", { ...filter, dryRun: "true" });
      expect(count).toBe(600);
      clock.now += 1000;
      await scheduler.runDue();
      expect((await get("queue/totals", { since: iso(clock.now) })).counts.failed).toBe(1);
      expect(await steps("queue/retry", { ...filter, asOf })).toEqual([500, 100]);
      expect((await get("queue/totals")).counts).toMatchObject({ pending: 600, failed: 101 });
    });

    it("reports that it read only the newest failures, and still counts all for a retry", async () => {
      const { scheduler, enqueue, get, post } = await withSteps(make);
      await enqueue(1600, () => failing("down"));
      await scheduler.runDue({ concurrency: 200 });
      expect(await get("queue/failures")).toMatchObject({
        groups: [{ count: 1500 }],
        searchedBackTo: iso(START),
      });
      for (const count of [1, 500]) {
        expect(await get("queue/failures", { maxJobs: `${count}` })).toMatchObject({
          groups: [{ count }],
          searchedBackTo: iso(START),
        });
      }
      expect(await get("attention")).toMatchObject([{ count: 1000, countIsExact: false }]);
      const query = { status: "failed", error: "Error: down", dryRun: "true" };
      expect((await post("queue/retry", query)).count).toBe(1600);
    });

    it("reports where a count or a search stops, and finds an id at any age", async () => {
      const { scheduler, store, enqueue, get, steps, clock } = await withSteps(make);
      await scheduler.enqueue({
        work: "mail",
        id: "oldest",
        group: "Müller GmbH",
        input: { to: "ada@example.com" },
      });
      clock.now += 1;
      await enqueue(21_000, () => ({ work: "mail", group: "acme" }));
      expect(await get("queue/totals", { group: "acme" })).toMatchObject(
        databaseOf(store)
          ? { counts: { pending: 20_000 }, capped: expect.arrayContaining(["pending"]) }
          : { counts: { pending: 21_000 }, capped: [] },
      );
      const counts = await steps("queue/cancel", { status: "pending", dryRun: "true" });
      expect(counts.reduce((a, b) => a + b)).toBe(21_001);
      let page = await get("queue/jobs", { search: "ADA@" });
      expect(page).toMatchObject({ items: [], searchedBackTo: iso(clock.now) });
      while (page.cursor) page = await get("queue/jobs", { search: "ADA@", cursor: page.cursor });
      expect(page).toEqual({
        items: [expect.objectContaining({ inputPreview: '{"to":"ada@example.com"}' })],
      });
      page = await get("queue/jobs", { search: "MÜLLER" });
      expect(page).toMatchObject({ items: [], searchedBackTo: iso(clock.now) });
      while (page.cursor) page = await get("queue/jobs", { search: "MÜLLER", cursor: page.cursor });
      expect(page.items).toMatchObject([{ id: "oldest", group: "Müller GmbH" }]);
      expect((await get("queue/jobs", { search: "oldest" })).items).toMatchObject([
        { id: "oldest" },
      ]);
      expect((await get("queue/jobs", { search: "oldest", status: "failed" })).items).toEqual([]);
    });
  });
}
