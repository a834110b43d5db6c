import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { memoryStore } from "../../src/testing.ts";

/** Two tenants, each with a failed Job and a delayed one. */
async function setUp() {
  const scheduler = createScheduler({
    store: memoryStore(Date.now),
    work: { mail: () => Promise.reject(new Error("down")) },
    authorize: () => true,
    onEvent() {},
  });
  onTestFinished(() => scheduler.stop());
  for (const group of ["red", "blue"]) {
    await scheduler.enqueue({ work: "mail", group });
    await scheduler.enqueue({ work: "mail", group, delaySeconds: 3600 });
  }
  await scheduler.runDue();
  return scheduler;
}

describe.each(["cancel", "retry", "promote", "delete"] as const)("%sMany", (verb) => {
  const call = `${verb}Many` as const;
  const fields = ["namespace", "work", "status", "group", "unique", "since", "until", "search"];

  it.each<object>([
    ...fields.map((field) => ({ [field]: undefined })),
    { work: undefined, group: undefined },
    { tenant: undefined },
    { group: undefined, dryRun: false },
    { group: undefined, dryRun: true },
  ])("refuses %o, and changes nothing", async (filter) => {
    const scheduler = await setUp();
    await expect(scheduler[call](filter)).rejects.toMatchObject({
      code: "invalidArgument",
      message: expect.stringMatching(`${call}'s ${Object.keys(filter)[0]}.* undefined.*\\{\\}`),
    });
    expect(await scheduler[call]({})).toEqual({ count: 2 });
  });

  it.each([undefined, false, true])("selects all Jobs with only dryRun: %s", async (dryRun) => {
    expect(await (await setUp())[call]({ dryRun })).toEqual({ count: 2 });
  });

  it.each(fields)("refuses an undefined %s among other fields", async (field) => {
    const scheduler = await setUp();
    await expect(
      scheduler[call]({ work: "mail", group: "red", [field]: undefined }),
    ).rejects.toThrow(`${field} is undefined`);
    expect(await scheduler[call]({ work: "mail", group: "red" })).toEqual({ count: 1 });
  });

  it("over HTTP, refuses an empty parameter and selects all Jobs without any", async () => {
    const { handler } = await setUp();
    const init = { method: "POST", headers: { "content-type": "application/json" } };
    const post = (query: string) =>
      handler(new Request(`http://localhost/api/${verb}-many${query}`, init));
    for (const field of fields) expect((await post(`?${field}=`)).status).toBe(400);
    expect(await (await post("")).json()).toEqual({ count: 2 });
  });
});

it("jobs and counts accept a filter whose fields are all undefined", async () => {
  const scheduler = await setUp();
  expect((await scheduler.jobs({ group: undefined })).items).toHaveLength(4);
  expect((await scheduler.counts({ namespace: undefined })).mail?.failed).toBe(2);
});

it("an undefined group neither pauses nor resumes the whole queue", async () => {
  const scheduler = await setUp();
  const isPaused = async () => (await scheduler.queues())[0]?.pause !== undefined;
  const tenant = { group: undefined };
  await expect(scheduler.pauseWork("mail", tenant)).rejects.toThrow("group is undefined");
  expect(await isPaused()).toBe(false);
  await scheduler.pauseWork("mail", { until: undefined, reason: undefined });
  await expect(scheduler.resumeWork("mail", tenant)).rejects.toThrow("group is undefined");
  expect(await isPaused()).toBe(true);
});

describe("a call that selects many things changes none of them", () => {
  const BULK = ["cancelMany", "retryMany", "promoteMany", "deleteMany"];
  const FILTER = ["namespace", "work", "queue", "status", "group", "unique", "parent", "search"];
  const SCOPE = ["group", "namespace"];
  const calls: (readonly [string, readonly unknown[], object, readonly string[]])[] = [
    ...BULK.map((call) => [call, [], { work: "mail" }, [...FILTER, "since", "until"]] as const),
    ["pauseWork", ["mail"], {}, SCOPE],
    ["resumeWork", ["mail"], {}, SCOPE],
    ["sync", [[]], { owner: "shop" }, ["owner", "namespace"]],
  ];

  it.each(calls)(
    "if a field of %s is unset, empty or misspelled",
    async (call, first, base, fields) => {
      const scheduler = await setUp();
      const digest = {
        name: "digest",
        schedule: "0 9 * * *",
        jobTemplate: { work: "mail" },
      } as const;
      await scheduler.sync([digest], { owner: "shop" });
      if (call === "resumeWork") await scheduler.pauseWork("mail");
      const state = async () => [
        await scheduler.jobs({}),
        await scheduler.schedules(),
        (await scheduler.queues()).map(({ pause }) => pause),
      ];
      const before = await state();
      const wrong = fields.flatMap((field) => [
        ...[undefined, null, "", [], {}].map((value) => ({ [field]: value })),
        ...[undefined, "red"].map((value) => ({ [field.slice(1)]: value })),
      ]);
      for (const one of [...wrong, { search: " " }]) {
        const calling = Reflect.get(scheduler, call)(...first, { ...base, ...one });
        await expect(calling, JSON.stringify(Object.entries(one))).rejects.toMatchObject({
          code: "invalidArgument",
        });
      }
      expect(await state()).toEqual(before);
    },
  );
});
