import type { RunOnceRecord, RunRecord } from "@mesh/protocol";
import { describe, expect, it, onTestFinished } from "vitest";
import { noon } from "../support/mesh.ts";
import { registerNode, startTestServer } from "../support/server.ts";

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const MINUTE = 60_000;
const resources = [
  { type: "container", name: "migrate", image, "run-once": true },
  { type: "container", name: "web", image },
  { type: "container", name: "sweep", image, schedule: "0 3 * * *" },
  { type: "container", name: "poll", image, schedule: "* * * * *" },
] as const;

/** A server whose node has the module `shop`. The tests send what its agent would. */
async function shop() {
  const server = await startTestServer({ now: () => noon, leaseSeconds: 3600 });
  onTestFinished(server.stop);
  const { client } = server;
  await registerNode(client, "n1");
  await client.applyModule({ kind: "Module", module: "shop", version: 1, resources });
  await client.assignModule("shop", "n1");
  const { declaration } = await client.poll({ node: "n1" });
  const stepId = `n1.shop.migrate-${declaration?.modules[0]?.resources[0]?.hash.slice(0, 12)}`;
  const common = { id: "r", at: noon, module: "shop" };
  return {
    client,
    stepId,
    cli: (line: string) => server.mesh(line.split(" ")),
    print: (of: string, text: string, { number = 0, at = noon } = {}) =>
      client.sendOutput({ node: "n1", pieces: [{ of, number, at, text }] }),
    endStep(end: Omit<RunOnceRecord, "runId">) {
      const record = { runId: stepId, ...end };
      const reports = [{ kind: "runOnce", ...common, container: "migrate", record } as const];
      return client.report({ node: "n1", reports });
    },
    report(container: string, records: readonly RunRecord[]) {
      const reports = records.map(
        (record) => ({ kind: "run", ...common, container, record }) as const,
      );
      return client.report({ node: "n1", reports });
    },
  };
}

function success(container: string, at: number): RunRecord {
  const times = { occurrenceAt: at, startedAt: at, finishedAt: at };
  return { outcome: "succeeded", runId: `n1.shop.${container}-${at}`, ...times, exitCode: 0 };
}

describe("the output of a run-once step", () => {
  it("is printed while it runs, and before newer runs for as long as it blocks", async () => {
    const { cli, print, endStep, report, stepId } = await shop();
    await print(stepId, "altering\n");
    expect((await cli("logs module shop")).out).toBe("altering");
    await print(stepId, "column exists\n", { number: 1 });
    await endStep({ outcome: "failed", finishedAt: noon, exitCode: 4 });
    await report("poll", [success("poll", noon + MINUTE)]);
    await print(`n1.shop.poll-${noon + MINUTE}`, "polled\n");
    for (const name of ["module shop", "-f shop", "shop/migrate", "migrate", stepId]) {
      expect(await cli(`logs ${name}`)).toEqual({
        exitCode: 0,
        out: "altering\ncolumn exists",
        err: "",
      });
    }
    await endStep({ outcome: "succeeded", finishedAt: noon + 1, exitCode: 0 });
    await endStep({ outcome: "failed", finishedAt: noon, exitCode: 4 });
    expect((await cli("logs module shop")).out).toBe("polled");
  });

  it("comes from the report of an agent that does not stream, and status points to it", async () => {
    const { cli, endStep, client } = await shop();
    await endStep({ outcome: "failed", finishedAt: noon, exitCode: 4, output: "no table\n" });
    const problems = [{ module: "shop", code: "run-once.failed", message: "exit code 4" }];
    const status = { generation: 2, applied: false, current: false, problems };
    await client.heartbeat({ node: "n1", status });
    const [, command = ""] = /view logs +mesh (.*)/.exec((await cli("status")).out) ?? [];
    expect((await cli(command)).out).toBe("no table");
    expect((await cli("next")).out).toContain("module has a problem");
    expect((await cli("get nodes")).out).toContain("no (1 problem)");
    expect((await cli("why sweep")).out).toContain("node n1 has a problem: exit code 4");
  });

  it("starts over when an agent without its journal repeats the step", async () => {
    const { cli, print, stepId } = await shop();
    await print(stepId, "old\n");
    await print(stepId, "new\n", { at: noon + MINUTE });
    await print(stepId, "more\n", { at: noon + MINUTE, number: 1 });
    await print(stepId, "new\n", { at: noon + MINUTE });
    expect((await cli("logs shop")).out).toBe("new\nmore");
  });
});

describe("mesh logs of a module", () => {
  it("says why there is nothing to print", async () => {
    const { cli, client } = await shop();
    for (const [line, message] of [
      ["module shop --container web", "shop/web is a service, and the output of services is not"],
      ["shop/sweep", "shop/sweep has not run yet"],
      ["module shop", "the run-once step shop/migrate has printed nothing yet"],
      ["module shop --container swep", "no container swep\nhelp: it has migrate, web, sweep, poll"],
      ["module shop --node n2", "is not assigned to node n2\nhelp: it is on n1"],
      ["n1.shop.sweep-1", "has no run n1.shop.sweep-1"],
    ] as const) {
      expect(await cli(`logs ${line}`)).toMatchObject({
        exitCode: 1,
        err: expect.stringContaining(message),
      });
    }
    await client.unassignModule("shop", "n1");
    expect((await cli("logs shop")).err).toContain("is not assigned to any node");
  });

  it("finds a nightly run behind a thousand runs of another container", async () => {
    const { cli, print, report } = await shop();
    const at = noon - 2000 * MINUTE;
    await report("sweep", [success("sweep", at)]);
    await print(`n1.shop.sweep-${at}`, "swept\n");
    for (const first of [0, 500]) {
      await report(
        "poll",
        Array.from({ length: 500 }, (_, i) => success("poll", noon - (first + i) * MINUTE)),
      );
    }
    expect((await cli("logs module shop --container sweep")).out).toBe("swept");
    expect((await cli(`logs n1.shop.sweep-${at}`)).out).toBe("swept");
    expect((await cli("logs shop --attempt 1")).err).toContain("--attempt applies only to a Job");
  });
});

describe("a scheduled container", () => {
  it("is listed by mesh next while it is assigned, also during a pause", async () => {
    const { cli, client } = await shop();
    await client.suspendAll();
    const items = async (line: string) => JSON.parse((await cli(`${line} -o json`)).out).items;
    const sweep = {
      schedule: "shop/sweep",
      nodes: ["n1"],
      state: "waiting",
      firstAt: Date.UTC(2026, 9, 14, 3),
    };
    expect(await items("next")).toMatchObject([{ schedule: "shop/poll", count: 1440 }, sweep]);
    expect(await items("next --schedule shop/sweep")).toMatchObject([sweep]);
    expect(await items("next -n default")).toEqual([]);
    expect((await cli("next --schedule sweep")).out).toMatch(/ shop\/sweep +waiting +once$/);
    await client.unassignModule("shop", "n1");
    expect(await items("next")).toEqual([]);
    expect((await cli("next --schedule sweep")).out).toContain("its module is not assigned");
  });

  it("has its occurrences explained by mesh why", async () => {
    const { cli, report, client } = await shop();
    const { generation } = await client.node("n1");
    const status = { generation, applied: true, current: true, problems: [] };
    await client.heartbeat({ node: "n1", status });
    const [first, second] = [Date.UTC(2026, 9, 12, 3), Date.UTC(2026, 9, 13, 3)];
    const runId = "n1.shop.sweep-202610120300";
    await report("sweep", [
      { outcome: "failed", runId, occurrenceAt: first, finishedAt: noon, exitCode: 2 },
      { outcome: "skipped", occurrenceAt: second, reason: "a run was active", activeRunId: runId },
    ]);
    const failure = `2026-10-12T03:00:00Z on n1: failed as ${runId}: exit code 2`;
    expect((await cli("why shop/sweep")).out.split("\n")).toEqual([
      'shop/sweep is scheduled "0 3 * * *" (UTC) on n1; its next occurrence is 2026-10-14T03:00:00Z',
      `  2026-10-13T03:00:00Z on n1: skipped, because a run was active (${runId})`,
      `  ${failure}`,
    ]);
    expect((await cli("get runs --schedule shop/sweep")).out).toMatch(/skipped.*failed/s);
    expect((await cli("get runs --schedule shop/poll")).out).not.toContain("sweep");
    expect((await cli(`why ${runId}`)).out).toBe(`shop/sweep at ${failure}`);
    expect((await cli("why shop")).out).toMatch(/^shop\/poll .*\n {2}no occurrence has been/m);
  });

  it("needs its module's name if another module has one of the same name", async () => {
    const { cli, client } = await shop();
    await client.applyModule({ kind: "Module", module: "blog", version: 1, resources });
    for (const command of ["why", "logs", "next --schedule"]) {
      expect(await cli(`${command} sweep`)).toMatchObject({
        exitCode: 2,
        err: expect.stringContaining("specify the module: blog/sweep, shop/sweep"),
      });
    }
  });
});

it("a node that is not current and has no problem shows as applying", async () => {
  const { cli, client } = await shop();
  const status = { generation: 2, applied: false, current: false, problems: [] };
  await client.heartbeat({ node: "n1", status });
  expect((await cli("get nodes")).out).toContain("no (applying)");
});

describe("operating a scheduled step", () => {
  const runId = "n1.shop.poll-202610131200";
  const run = { runId, occurrenceAt: noon, startedAt: noon };

  it("cancel takes its name or its run's id, and says if no run is active", async () => {
    const { cli, report } = await shop();
    await report("poll", [{ outcome: "started", ...run }]);
    for (const name of ["shop/poll", "shop/poll --node n1", runId]) {
      const out = expect.stringContaining(`shop/poll cancelled: node n1 stops ${runId}`);
      expect(await cli(`cancel ${name}`)).toMatchObject({ exitCode: 0, out });
    }
    expect((await cli("cancel poll")).err).toContain("mesh cancel shop/poll");
    expect((await cli("cancel report --node n1")).exitCode).toBe(2);
    await report("poll", [{ outcome: "cancelled", ...run, finishedAt: noon }]);
    const err = expect.stringContaining("shop/poll has no active run");
    expect(await cli("cancel shop/poll")).toMatchObject({ exitCode: 1, err });
    for (const line of ["get runs", "why shop/poll"]) {
      expect((await cli(line)).out).toContain("cancelled");
    }
  });

  it("commands for CronJobs say that it is a step", async () => {
    const { cli } = await shop();
    const verbs = ["trigger", "suspend", "resume", "rerun", "backfill --from 1h"];
    const lines = verbs.flatMap((verb) => [`${verb} shop/poll`, `${verb} poll`]);
    for (const line of [...lines, `rerun ${runId}`]) {
      const { exitCode, err } = await cli(line);
      expect(exitCode, line).toBe(1);
      expect(err, line).toMatch(/shop\/poll is a module's step.*only a CronJob can/s);
    }
  });
});
