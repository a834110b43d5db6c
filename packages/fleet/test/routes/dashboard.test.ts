import { describe, expect, it } from "vitest";
import {
  advanceWith,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  SECOND,
  skipWith,
  startBench,
} from "../support/harness.ts";
import { minutely } from "../support/schedules.ts";

type Bench = Awaited<ReturnType<typeof startBench>>;

const headers = { host: "127.0.0.1", "content-type": "application/json" };
const ask = async ({ app }: Bench, path: string) => {
  const { statusCode, body } = await app.inject({ url: `/api/${path}`, headers });
  expect(statusCode, body).toBe(200);
  return JSON.parse(body);
};
const post = async ({ app }: Bench, path: string) =>
  JSON.parse((await app.inject({ method: "POST", url: `/api/${path}`, headers, body: "{}" })).body);

describe("the dashboard API of a control plane", () => {
  it.each([
    ["schedules/nobody/trigger", "{}", 404, "not-found"],
    ["suspend-all", '{"because":"upgrade"}', 400, "invalidArgument"],
  ])("POST %s with %s is a %i", async (path, body, status, code) => {
    const { app } = await startBench();
    const response = await app.inject({ method: "POST", url: `/api/${path}`, headers, body });
    expect([response.statusCode, response.json().error.code]).toEqual([status, code]);
  });

  it("a failed run is shown with its image and output, and is done again with one call", async () => {
    const bench = await startBench();
    const host = hostOf(bench);
    await host.join();
    const jobTemplate = { image: IMAGE, backoffLimit: 0 };
    await bench.mesh.createCronJob("default", { ...minutely, jobTemplate });
    await bench.settle();
    await advanceWith(bench, host, MINUTE);
    const [{ taskId } = { taskId: "" }] = await host.tasks();
    await host.report(taskId, { status: "stopped", exitCode: 3 }, "<b>no</b>\n");
    const [failed, ...others] = await ask(bench, "attention");
    expect(others).toEqual([]);
    expect(failed).toMatchObject({ kind: "failed", schedule: "report", work: IMAGE, exitCode: 3 });
    expect(failed).toMatchObject({ message: "<b>no</b>", jobIds: [failed.jobId] });
    const job = await ask(bench, `jobs/${failed.jobId}`);
    expect(job.list).toMatchObject([{ id: taskId, node: "a", exitCode: 3 }]);
    expect(await ask(bench, `output/${taskId}`)).toMatchObject([{ text: "<b>no</b>\n" }]);
    const { jobId } = await post(bench, `runs/${failed.jobId}/rerun`);
    await bench.settle();
    const again = (await host.tasks()).find((task) => task.jobName === jobId);
    expect(again?.scheduledAt).toBe(Date.parse(failed.lastAt));
  });

  /** Triggers a run. Returns a reader of its page, its row in Jobs and its row in History. */
  async function triggerRun(bench: Bench, template: object) {
    const jobTemplate = { image: IMAGE, backoffLimit: 0, ...template };
    await bench.mesh.createCronJob("default", { ...minutely, schedule: "0 0 1 1 *", jobTemplate });
    const { jobId } = await post(bench, "schedules/report/trigger");
    await bench.settle();
    return async (): Promise<readonly Record<string, unknown>[]> => {
      // Any change empties the cache of the lists.
      await post(bench, "resume-all");
      return [
        await ask(bench, `jobs/${jobId}`),
        ...(await ask(bench, "queue/jobs")).items,
        ...(await ask(bench, "schedules/report/history")).items,
      ];
    };
  }

  it("every view of a queued run has the reason that its task has", async () => {
    const bench = await startBench();
    await hostOf(bench).join();
    const views = await triggerRun(bench, { resources: { cpu: "64" } });
    const why = "1 node: 1 lacks cpu";
    expect(await bench.mesh.tasks("default")).toMatchObject([{ message: why }]);
    expect((await views()).map(({ unplaced }) => unplaced)).toEqual([why, why, why]);
  });

  it("every view of a failed run has its exit code", async () => {
    const bench = await startBench();
    const host = hostOf(bench);
    await host.join();
    const views = await triggerRun(bench, {});
    const [task] = await host.tasks();
    await host.report(task?.taskId ?? "", { status: "stopped", exitCode: 7 });
    expect((await views()).map(({ exitCode }) => exitCode)).toEqual([7, 7, 7]);
  });

  it("every view of a run names its silent node, and no row makes up an exit code", async () => {
    const bench = await startBench();
    const host = hostOf(bench);
    await host.join();
    const views = await triggerRun(bench, { disconnectToleranceSeconds: 600 });
    const [task] = await host.tasks();
    await host.report(task?.taskId ?? "", { status: "running", containerId: "c" });
    expect((await views()).filter(({ lostNode }) => lostNode)).toEqual([]);
    await bench.advance(31 * SECOND);
    const [{ leaseExpiresAt }] = await ask(bench, "nodes");
    const lost = { lostNode: "a", leaseExpiredAt: new Date(leaseExpiresAt).toISOString() };
    expect(await views()).toMatchObject([lost, lost, lost]);
    const [{ uid }] = await ask(bench, "schedules");
    const span = `from=${new Date(NOON - MINUTE).toJSON()}&to=${new Date(NOON + MINUTE).toJSON()}`;
    expect((await ask(bench, `strips?uid=${uid}&${span}`))[uid]).toMatchObject([
      { kind: "running", leaseExpiredAt: leaseExpiresAt },
    ]);
    await bench.advance(30 * MINUTE);
    const [, ...rows] = await views();
    expect(rows.map(({ status, exitCode, lostNode }) => [status, exitCode, lostNode])).toEqual([
      ["failed", undefined, undefined],
      ["failed", undefined, undefined],
    ]);
  });

  it("an unreachable node needs attention", async () => {
    const bench = await startBench();
    await hostOf(bench).join();
    expect(await ask(bench, "attention")).toEqual([]);
    await bench.advance(31 * SECOND);
    expect(await ask(bench, "attention")).toMatchObject([{ kind: "node" }]);
  });

  it("a failure shows its error line, and a retry limit only after retries", async () => {
    const bench = await startBench();
    const host = hostOf(bench);
    await host.join();
    const fail = async (name: string, backoffLimit: number, output?: string) => {
      await bench.mesh.createJob("default", { kind: "Job", name, image: IMAGE, backoffLimit });
      for (let attempt = 0; attempt <= backoffLimit; attempt += 1) {
        await skipWith(bench, host, MINUTE);
        const [task] = await host.tasks();
        await host.report(task?.taskId ?? "", { status: "running", containerId: "c" });
        await host.report(task?.taskId ?? "", { status: "stopped", exitCode: 1 }, output);
      }
      const [{ message }] = await ask(bench, "attention");
      await post(bench, `runs/${name}/rerun`);
      await advanceWith(bench, host, SECOND);
      const [again] = await host.tasks();
      await host.report(again?.taskId ?? "", { status: "stopped", exitCode: 0 });
      return message;
    };
    expect(await fail("silent", 0)).toBe("");
    expect(await fail("coloured", 0, "10 %\r\u001b[31mno space\u0007 left\u001b[0m\n\n")).toBe(
      "no space left",
    );
    expect(await fail("long", 0, "x".repeat(900))).toBe(`${"x".repeat(200)}…`);
    expect(await fail("tried", 1, "no route")).toBe("the retry limit was reached: no route");
  });

  it("Jobs that no node takes need attention, with the reason and the cordoned node", async () => {
    const bench = await startBench();
    const host = hostOf(bench);
    await host.join();
    await bench.mesh.cordonNode("a", true);
    const placement = [{ key: "gpu", operator: "equals", value: "yes" }] as const;
    await bench.mesh.createJob("default", { kind: "Job", name: "one", image: IMAGE });
    await advanceWith(bench, host, 30 * SECOND);
    const resources = { cpu: "100m" };
    await bench.mesh.createJob("default", { kind: "Job", name: "two", image: IMAGE, resources });
    await bench.mesh.createJob("default", { kind: "Job", name: "picky", image: IMAGE, placement });
    expect(await ask(bench, "attention")).toEqual([]);
    await skipWith(bench, host, 2 * MINUTE);
    const at = new Date(NOON).toISOString();
    const why = "every node is cordoned: a";
    const [both, picky, ...others] = await ask(bench, "attention");
    expect(both).toMatchObject({ kind: "waiting", count: 2, firstAt: at, jobId: "one" });
    expect(both).toMatchObject({ cordoned: "a", message: why });
    expect(picky).toMatchObject({ kind: "waiting", count: 1, jobId: "picky" });
    expect(picky.message).toBe("1 node: 1 has no label gpu");
    expect(picky.cordoned).toBeUndefined();
    expect(others).toEqual([]);
    await bench.mesh.cordonNode("a", false);
    await host.tasks();
    expect(await ask(bench, "attention")).toMatchObject([{ jobId: "picky", count: 1 }]);
  });

  it("the dashboard's files are public, and its data is for operators", async () => {
    const auth = {
      devMode: false,
      operatorToken: "operator-token",
      nodeTokens: { n1: "node-token" },
    };
    const bench = await startBench({ auth });
    const statusOf = async (url: string, token?: string) => {
      const authorization = token === undefined ? {} : { authorization: `Bearer ${token}` };
      return (await bench.app.inject({ url, headers: { ...headers, ...authorization } }))
        .statusCode;
    };
    for (const url of ["/", "/page.js", "/page.css"]) expect(await statusOf(url)).toBe(200);
    const all = ["about", "attention", "schedules", "jobs", "runs", "nodes", "containers", "live"];
    for (const path of all) {
      expect(await statusOf(`/api/${path}`), path).toBe(401);
      expect(await statusOf(`/api/${path}`, "node-token"), path).toBe(403);
    }
    expect(await statusOf("/api/about", "operator-token")).toBe(200);
  });
});
