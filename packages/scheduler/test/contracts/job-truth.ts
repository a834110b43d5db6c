import { describe, expect, it } from "vitest";
import { type HandlerContext, RateLimitError } from "../../src/index.ts";
import { failWith, type MakeStore, START, serviceOn } from "../support/dashboard.ts";

const DAY = 86_400_000;
const iso = (at: number): string => new Date(at).toISOString();
const idsOf = (jobs: readonly { id: string }[]): string[] => jobs.map(({ id }) => id).sort();

/** What the dashboard's routes find, count and change agrees with what their rows show. */
export function jobTruthContract(name: string, make: MakeStore): void {
  describe(`a search of Jobs on ${name}`, () => searching(make));
  describe(`a bulk change on ${name}`, () => changing(make));
  describe(`a Job that was repeated on ${name}`, () => repeating(make));
}

function searching(make: MakeStore): void {
  async function failedJobs() {
    function mail({ attempt, input }: HandlerContext): void {
      const message = (input as { errors: string[] }).errors[attempt - 1];
      if (message === undefined) return;
      const error = new Error(atob(message));
      error.stack = `Error: ${error.message}\n    at handler (/srv/node_modules/mail.js:1:2)`;
      throw error;
    }
    const service = await serviceOn(make, { work: { mail } });
    const jobs = {
      a: ["node 7 is down"],
      b: ["early", "refused\nsecond line"],
      c: ["early"],
    };
    for (const [id, messages] of Object.entries(jobs)) {
      // Encoded, so that the input does not match.
      const input = { errors: messages.map((message) => btoa(message)) };
      await service.scheduler.enqueue({ work: "mail", id, input, backoffLimit: +(id !== "a") });
    }
    await service.scheduler.runDue();
    service.clock.now += DAY;
    await service.scheduler.runDue();
    return service;
  }

  it.each([
    ["node", ["a"], ["a"]],
    ["handler", [], []],
    ["refused", ["b"], ["b"]],
    ["second line", [], ["b"]],
    ["early", [], ["b", "c"]],
  ])("for %j finds the rows %j, and the Jobs %j in the library", async (search, rows, jobs) => {
    const { scheduler, get, post } = await failedJobs();
    expect(idsOf((await get("queue/jobs", { search })).items)).toEqual(rows);
    expect((await get("queue/failures", { search })).groups).toHaveLength(rows.length);
    expect(idsOf((await scheduler.jobs({ search })).items)).toEqual(jobs);
    expect((await post("queue/retry", { status: "failed", search })).count).toBe(rows.length);
  });

  it.each([
    ["eu/mail-9", ["mail-9"]],
    ["EU/mail", ["mail-8", "mail-9"]],
    ["default/mail", []],
  ])("for %j finds %j by the name that their rows show", async (search, ids) => {
    const { scheduler, get } = await serviceOn(make);
    await scheduler.enqueue({ work: "mail", id: "mail-7" });
    for (const id of ["mail-8", "mail-9"])
      await scheduler.enqueue({ work: "mail", id }, { namespace: "eu" });
    expect(idsOf((await get("queue/jobs", { search })).items)).toEqual(ids);
  });

  it("shows the part of a long input that matches", async () => {
    const { scheduler, get } = await serviceOn(make);
    await scheduler.enqueue({ work: "mail", input: { body: "x".repeat(500), to: "Ada" } });
    const [row] = (await get("queue/jobs", { search: "ada" })).items;
    expect(row.inputPreview).toMatch(/^….{0,20}"Ada"}$/);
  });
}

function changing(make: MakeStore): void {
  const fail = (): never => {
    throw new Error("down");
  };
  const retries = { backoffLimit: 1, backoff: { kind: "List", delaysSeconds: [600] } } as const;
  const work = {
    message: ({ receive }: HandlerContext) => receive("go", { timeoutSeconds: 600 }),
    children: ({ children }: HandlerContext) => children("all", [{ work: "absent" }]),
    step: ({ step }: HandlerContext) => step("later", () => 1, { delaySeconds: 600 }),
    tries: ({ step }: HandlerContext) => step("call", fail, retries),
    snooze: ({ snooze }: HandlerContext) => snooze({ seconds: 600 }),
    both: ({ snooze, snoozes, step }: HandlerContext) =>
      snoozes === 0 ? snooze({ seconds: 1 }) : step("later", () => 1, { delaySeconds: 600 }),
  };
  async function suspended(id: string) {
    const service = await serviceOn(make, { work });
    await service.scheduler.enqueue({ work: id, id });
    for (const _ of [1, 2]) {
      await service.scheduler.runDue();
      service.clock.now += 5_000;
    }
    return service;
  }

  it.each(["message", "children", "step", "tries", "both"])(
    "Run now leaves the Job that waits with %j as it is",
    async (id) => {
      const { scheduler, store, get, post } = await suspended(id);
      const load = () => store.loadJobs([{ namespace: "default", id }]);
      const before = await load();
      const filter = { status: "pending", work: id };
      expect((await post("queue/promote", { ...filter, dryRun: "true" })).count).toBe(0);
      expect((await post("queue/promote", filter)).count).toBe(0);
      expect(await scheduler.promoteMany({ work: id })).toEqual({ count: 0 });
      expect(await scheduler.promote(id)).toBe(false);
      expect(await load()).toEqual(before);
      expect((await get(`queue/jobs/${id}`)).canPromote).toBeUndefined();
      expect((await get("queue/jobs", filter)).items[0].canPromote).toBeUndefined();
    },
  );

  it("the row of a Job whose step is retrying has that step and its error", async () => {
    const { get } = await suspended("tries");
    const failedTry = { number: 1, message: expect.stringContaining("down") };
    expect((await get("queue/jobs")).items).toMatchObject([
      { awaitedStep: { label: "call", failedTry } },
    ]);
  });

  it("a wait names a group and a dependency with their namespace", async () => {
    const { scheduler, get, post } = await serviceOn(make, { work });
    const job = { work: "step", group: "acme" };
    await scheduler.enqueue({ ...job, id: "a" }, { namespace: "eu" });
    await scheduler.enqueue({ ...job, id: "b", after: ["a"] }, { namespace: "eu" });
    await post("work/step/pause", { namespace: "eu", group: "acme" });
    const why = async (id: string) => (await get(`queue/jobs/${id}`, { namespace: "eu" })).wait;
    expect((await why("a")).message).toContain("the group eu/acme is paused");
    expect((await why("b")).message).toContain("waits for eu/a");
  });

  it("Run now ends a handler's own snooze", async () => {
    const { get, post } = await suspended("snooze");
    expect((await get("queue/jobs")).items).toMatchObject([{ canPromote: true }]);
    expect((await post("queue/promote", { status: "pending" })).count).toBe(1);
    expect((await get("queue/jobs")).items[0].canPromote).toBeUndefined();
  });

  it("Run now ends the delay of a Job that keeps hitting a rate limit", async () => {
    const limited = (): Promise<never> => Promise.reject(new RateLimitError({ seconds: 60 }));
    const { scheduler, clock, get } = await serviceOn(make, { work: { limited } });
    await scheduler.enqueue({ work: "limited", id: "a" });
    for (let i = 0; i < 10; i += 1) {
      clock.now += 3_600_000;
      await scheduler.runDue();
    }
    expect(await get("queue/jobs/a")).toMatchObject({ canPromote: true });
    expect(await scheduler.promote("a")).toBe(true);
  });

  it.each([
    ["cancel", { status: "pending" }, 10, 14],
    ["cancel", { status: "pending", search: "later-" }, 10, 12],
    ["promote", { status: "pending", group: "acme" }, 2, 2],
    ["retry", { status: "failed", error: "Error: down" }, 1, 1],
    ["delete", { status: "failed" }, 1, 1],
  ])("a dry run of %s with %j names %i of its %i Jobs", async (verb, filter, named, count) => {
    const { scheduler, enqueue, post } = await serviceOn(make, { work: { mail: failWith } });
    await scheduler.enqueue({ work: "mail", backoffLimit: 0, input: { error: "down" } });
    await scheduler.runDue();
    await enqueue(2, () => ({ work: "mail", group: "acme" }));
    const later = { work: "mail", delaySeconds: 60 };
    await enqueue(12, (i) => ({ ...later, id: `later-${i}`, group: i < 2 ? "acme" : "other" }));
    const step = await post(`queue/${verb}`, { ...filter, dryRun: "true" });
    expect([step.examples?.length, step.count]).toEqual([named, count]);
    if (verb === "promote") expect(idsOf(step.examples)).toEqual(["later-0", "later-1"]);
  });

  it.each([".", "..", "=.."])("reaches the Job with the id %j", async (id) => {
    const { scheduler, get, post } = await serviceOn(make);
    await scheduler.enqueue({ work: "mail", id });
    const segment = id === "=.." ? encodeURIComponent(id) : `=${id}`;
    expect(await post(`jobs/${segment}/cancel`)).toEqual({ cancelled: true });
    expect(await get(`queue/jobs/${segment}`)).toMatchObject({ id, status: "cancelled" });
  });
}

function repeating(make: MakeStore): void {
  async function outage() {
    const state = { isDown: true };
    const mail = (): void => {
      if (state.isDown) throw new Error("down");
    };
    const service = await serviceOn(make, { work: { mail } });
    return { ...service, state, job: { work: "mail", backoffLimit: 0 } };
  }

  it("failure=open selects the Jobs that their card in Needs attention counts", async () => {
    const { scheduler, enqueue, get, post, send, clock, state, job } = await outage();
    await enqueue(5, (i) => ({ ...job, id: `j${i}` }));
    await scheduler.apply({ name: "yearly", schedule: "0 0 1 1 *", jobTemplate: job });
    await scheduler.trigger("yearly");
    await scheduler.runDue();
    clock.now += 1_000;
    const again = await scheduler.rerun("j0");
    await scheduler.runDue();
    state.isDown = false;
    for (const id of ["j1", "j2"]) await scheduler.rerun(id);
    await scheduler.runDue();

    const cards: { schedule?: string }[] = await get("attention");
    expect(cards.find(({ schedule }) => !schedule)).toMatchObject({ count: 3 });
    const scope = { work: "mail", namespace: "default", failure: "open" };
    const filter = { ...scope, status: "failed" };
    expect(idsOf((await get("queue/jobs", filter)).items)).toEqual([again, "j3", "j4"]);
    expect(await get("queue/totals", scope)).toMatchObject({ counts: { failed: 3 }, all: 9 });
    expect((await get("queue/failures", scope)).groups).toMatchObject([{ count: 3 }]);
    expect((await post("queue/retry", { ...filter, dryRun: "true" })).count).toBe(3);
    expect((await post("queue/retry", filter)).count).toBe(3);
    await scheduler.runDue();
    expect((await get("queue/jobs", filter)).items).toEqual([]);
    expect((await send("GET", "queue/jobs", scope)).status).toBe(400);
  });

  it("a run tells when it started again after a manual retry", async () => {
    const { scheduler, get, clock, state, job } = await outage();
    await scheduler.apply({ name: "daily", schedule: "1 12 * * *", jobTemplate: job });
    clock.now += 60_000;
    await scheduler.runDue();
    state.isDown = false;
    clock.now += 100_000;
    await scheduler.retryMany({});
    clock.now += 2_000;
    await scheduler.runDue();
    expect((await get("schedules/daily/history")).items).toMatchObject([
      { startedAt: iso(START + 60_000), restartedAt: iso(clock.now), endedAt: iso(clock.now) },
    ]);
    const [{ uid }] = await get("schedules");
    const strips = await get("strips", { uid, from: iso(START), to: iso(clock.now) });
    expect(strips[uid]).toMatchObject([{ restartedAt: clock.now }]);
  });
}
