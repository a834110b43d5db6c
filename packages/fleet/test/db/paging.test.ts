import { describe, expect, it } from "vitest";
import { leaveClaim } from "../support/claims.ts";
import {
  type Bench,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  skipWith,
  startBench,
  withHost,
} from "../support/harness.ts";
import { routesOf, send } from "../support/routes.ts";
import { minutely } from "../support/schedules.ts";

const resources = { cpu: "1m", memory: "6Mi" };
const job = (name: string) => ({ kind: "Job", name, image: IMAGE, resources }) as const;

/** Adds one of everything. The clock stands still, so that all of them tie. */
async function populate(bench: Bench, name: string): Promise<void> {
  const { mesh } = bench;
  await mesh.createNamespace(name);
  await mesh.setSecret("default", name, { x: "1", y: "2" });
  await mesh.createJob("default", { ...job(name), backoffLimit: 2 });
  await mesh.createCronJob("default", {
    ...minutely,
    name,
    jobTemplate: { image: IMAGE, resources },
  });
  for (const id of ["x", "y"]) await mesh.triggerCronJob("default", name, { id });
  await mesh.applyModule({
    kind: "Module",
    module: name,
    version: 1,
    resources: [{ type: "directory", path: `/var/lib/mesh/${name}` }],
  });
  await mesh.assignModule(name, "a");
  const record = {
    outcome: "missed",
    firstAt: NOON,
    lastAt: NOON,
    count: 1,
    countIsExact: true,
    reason: "hostDown",
  } as const;
  await hostOf(bench).send({
    kind: "run",
    id: name,
    module: name,
    container: "sync",
    at: NOON,
    record,
  });
  const step = { outcome: "failed", runId: `a.a.${name}-1`, finishedAt: NOON } as const;
  await hostOf(bench).send({
    kind: "runOnce",
    id: name,
    module: "a",
    container: name,
    at: NOON,
    record: step,
  });
}

async function walk(bench: Bench, request: string, limit: number, between = async () => {}) {
  const items: string[] = [];
  for (let cursor = "", pages = 0; pages < 500; pages += 1) {
    const page = (await send(bench, `${request}?limit=${limit}${cursor}`)).json();
    expect(page.items.length).toBeLessThanOrEqual(limit);
    items.push(...page.items.map((item: unknown) => JSON.stringify(item)));
    if (page.nextCursor === undefined) return items;
    cursor = `&cursor=${page.nextCursor}`;
    if (pages === 1) await between();
  }
  throw new Error(`${request} never ends`);
}

describe("cursors", () => {
  it("yield each item of every list once, whatever the page size", async () => {
    const bench = await withHost();
    const { host, mesh } = bench;
    for (const name of ["a", "a-b", "ab"]) await leaveClaim(bench, host, name);
    for (const name of ["a", "a-b", "ab"]) await populate(bench, name);
    const tasks = await host.tasks();
    const of = tasks[0]?.taskId ?? "";
    await mesh.sendOutput({
      node: "a",
      pieces: [0, 1, 2].map((number) => ({ of, number, at: NOON, text: "x" })),
    });
    for (const { taskId } of tasks) await host.report(taskId, { status: "stopped", exitCode: 1 });
    for (const node of ["b", "c", "d"]) await hostOf(bench, node).join();
    await skipWith(bench, host, 3 * MINUTE);
    await host.tasks();
    await bench.settle();
    let lists = 0;
    for (const route of (await routesOf(bench)).filter((one) =>
      /^GET \/v1\/(?!backup)/.test(one),
    )) {
      const request = route
        .replace("namespaces/{}", "namespaces/default")
        .replace("output/{}", `output/${of}`)
        .replace("{}", "a");
      if ((await send(bench, request)).json().items === undefined) continue;
      lists += 1;
      const inOrder = (items: string[]) => (route.endsWith("attention") ? items.sort() : items);
      const whole = inOrder(await walk(bench, request, 100));
      expect(whole.length, route).toBeGreaterThan(2);
      for (const limit of [1, 2, 5])
        expect(inOrder(await walk(bench, request, limit)), route).toEqual(whole);
      const refused = await send(bench, `${request}?cursor=nonsense`);
      expect([refused.statusCode, refused.json().error.code]).toEqual([400, "cursor.invalid"]);
    }
    expect(lists).toBeGreaterThanOrEqual(13);
  }, 60_000);

  const inNamespace = ["jobs", "tasks", "cronjobs", "secrets"].map(
    (list) => `namespaces/default/${list}`,
  );
  it.each([...inNamespace, "runs", "modules", "namespaces", "events"])(
    "of %s neither skip nor repeat while items are inserted",
    async (list) => {
      const bench = await withHost();
      for (const name of ["f", "g", "h"]) await populate(bench, name);
      const before = await walk(bench, `GET /v1/${list}`, 100);
      const walked = await walk(bench, `GET /v1/${list}`, 1, async () => {
        for (const name of ["b", "z"]) await populate(bench, name);
      });
      expect(walked.filter((item) => before.includes(item))).toEqual(before);
    },
  );

  it("outlive the item that they point at, and fit no other list", async () => {
    const bench = await startBench();
    for (const name of ["a", "b"]) await bench.mesh.createCronJob("default", { ...minutely, name });
    const request = "GET /v1/namespaces/default/cronjobs?limit=1";
    const { nextCursor } = (await send(bench, request)).json();
    await bench.mesh.deleteCronJob("default", "a");
    const rest = (await send(bench, `${request}&cursor=${nextCursor}`)).json();
    expect(rest).toEqual({ items: [await bench.mesh.cronJob("default", "b")] });
    expect((await send(bench, `GET /v1/nodes?cursor=${nextCursor}`)).statusCode).toBe(400);
  });
});
