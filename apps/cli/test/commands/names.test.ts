import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { noon } from "../support/mesh.ts";
import {
  eventually,
  registerNode,
  runNextTask,
  startTestServer,
  type TestServer,
} from "../support/server.ts";

let server: TestServer;
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const run = (line: string, stdin?: string) => server.mesh(line.split(" "), stdin);
const cronJob = (name: string, secrets: readonly object[] = []) =>
  JSON.stringify({ name, schedule: "0 3 * * *", jobTemplate: { image, secrets } });

beforeAll(async () => {
  server = await startTestServer({ leaseSeconds: 3600, now: () => noon });
  const { client } = server;
  await registerNode(client, "n1");
  await run("namespace create team");
  await run("apply -f - -n team", cronJob("far"));
  for (const name of ["ping", "idle"]) await run("apply -f -", cronJob(name));
  for (const module of ["shop", "job", "cronjob"]) {
    const resources = [{ type: "container", name: "sweep", image, schedule: "0 4 * * *" }];
    await run("apply -f -", JSON.stringify({ module, version: 1, resources }));
    await client.assignModule(module, "n1");
    const times = { occurrenceAt: noon, startedAt: noon, finishedAt: noon };
    const runId = `n1.${module}.sweep-1`;
    const record = { ...times, runId, outcome: "succeeded", exitCode: 0 } as const;
    const report = { kind: "run", id: runId, at: noon, module, container: "sweep" } as const;
    await client.report({ node: "n1", reports: [{ ...report, record }] });
    const pieces = [{ of: runId, number: 0, at: noon, text: `first\nof ${module}\n` }];
    await client.sendOutput({ node: "n1", pieces });
  }
  await run("trigger ping --id one");
  await runNextTask(client, { node: "n1", exitCode: 0, output: "a\nb\nc" });
});
afterAll(() => server.stop());

describe("a name as the CLI prints it", () => {
  it.each([
    ["logs cronjob/ping", "logs cronjob ping"],
    ["logs job/ping-tone", "logs job ping-tone"],
    ["logs job job/ping-tone", "logs job ping-tone"],
    ["logs module/shop --node node/n1", "logs module shop"],
    ["logs container/shop/sweep", "logs module shop"],
    ["logs job/sweep", "logs module job"],
    ["logs cronjob/sweep", "logs module cronjob"],
    ["describe cronjob/ping", "describe cronjob ping"],
    ["describe cronjob/team/far", "describe cronjob far -n namespace/team"],
    ["describe job/ping-tone", "describe job ping-tone"],
    ["describe module/shop", "describe module shop"],
    ["describe node/n1", "describe node n1"],
    ["get cronjob/ping cronjob/idle", "get cronjobs ping idle"],
    ["get cronjobs cronjob/team/far", "get cronjobs -n team"],
    ["get runs --schedule cronjob/ping", "get runs --schedule ping"],
    ["get runs --schedule cronjob/sweep", "get runs --module module/cronjob"],
    ["why cronjob/ping", "why ping"],
    ["why job/ping-tone", "why ping-tone"],
    ["why module/shop", "why shop/sweep"],
    ["why job/sweep", "why module/job"],
    ["next --schedule cronjob/ping", "next --schedule ping"],
    ["next --schedule module/cronjob", "next --schedule cronjob/sweep"],
    ["backfill cronjob/ping --from 1h --dry-run", "backfill ping --from 1h --dry-run"],
    ["trigger cronjob/ping --id one", "trigger ping --id one"],
    ["suspend cronjob/team/far", "suspend far -n team"],
    ["resume cronjob/team/far", "resume far -n team"],
    ["cancel job/ping-tone", "cancel ping-tone"],
    ["unassign module/shop --node node/n1", "unassign shop --node n1"],
    ["assign module/shop --node node/n1", "assign shop --node n1"],
    ["cordon node/n1", "cordon n1"],
    ["drain node/n1", "drain n1"],
    ["uncordon node/n1", "uncordon n1"],
    ["node sync node/n1", "node sync n1"],
    ["namespace create namespace/team", "namespace create team"],
    ["secret set secret/db a=1", "secret set db a=1"],
    ["delete job/x claim/x --ignore-not-found", "delete job/x pvc/x --ignore-not-found"],
  ])("mesh %s", async (printed, plain) => {
    const ran = await run(printed);
    expect(ran.exitCode, ran.err).toBe(0);
    expect(ran).toEqual(await run(plain));
  });

  it.each([
    ["trigger job/ping", 2, "job/ping is a job, but a cronjob is expected"],
    ["describe job cronjob/ping", 2, "but a job is expected"],
    ["delete cronjob/ping idle", 2, "idle has no valid type"],
    ["describe cronjob/", 2, "is not a valid name"],
    ["rerun cronjob/ping", 1, "mesh get runs --schedule ping"],
    ["cancel cronjob/idle", 1, "cronjob/idle has no active run"],
    ["node remove node/n1", 1, "node n1 is still connected"],
  ])("mesh %s explains its refusal", async (line, exitCode, text) => {
    expect(await run(line)).toMatchObject({ exitCode, err: expect.stringContaining(text) });
  });
});

it.each(["validate", "simulate", "render --to kubernetes"])("mesh %s takes -f", async (command) => {
  const plain = await run(`${command} -`, cronJob("x"));
  expect(await run(`${command} -f -`, cronJob("x"))).toEqual(plain);
  expect((await run(command)).err).toContain(`help: mesh ${command} -f FILE`);
});

it.each([
  ["ping --tail 2", "b\nc"],
  ["ping --tail 2 --follow", "b\nc"],
  ["ping --tail 9", "a\nb\nc"],
  ["ping --tail 0", ""],
  ["module/shop --tail 1", "of shop"],
  ["module/shop --tail 1 --follow", "of shop"],
])("mesh logs %s prints the last lines", async (words, out) => {
  expect(await run(`logs ${words}`)).toEqual({ exitCode: 0, out, err: "" });
});

it("get cronjobs shows the last outcome, and cancel ends a CronJob's active run", async () => {
  await run("apply -f -", cronJob("slow"));
  const outcome = async () => (await server.client.cronJob("default", "slow")).lastOutcome;
  await run("trigger slow --id one");
  expect(await outcome()).toBeUndefined();
  expect((await run("cancel cronjob/slow")).out).toBe("job/slow-tone cancelled");
  expect(await outcome()).toBe("cancelled");
  expect((await run("get cronjobs")).out).toMatch(/OUTCOME.*\n.*\nping .* succeeded .*\nslow /);
  const { jobId } = JSON.parse((await run("rerun job/slow-tone -o json")).out)[0];
  await eventually(async () => (await run(`delete job/${jobId} cronjob/slow`)).out || undefined);
  expect((await run("get cronjob/slow")).exitCode).toBe(1);
});

it("secret delete is refused with the names of what needs the secret or the key", async () => {
  await run("secret set api value=1 old=2 spare=3");
  await run("apply -f -", cronJob("poll", [{ name: "api" }]));
  await run(
    "apply -f -",
    JSON.stringify({ name: "once", image, secrets: [{ name: "api", key: "old" }] }),
  );
  const step = { type: "container", name: "ask", image, schedule: "0 0 1 1 *" };
  const resources = [{ ...step, secrets: [{ name: "api", env: "API" }] }];
  await run("apply -f -", JSON.stringify({ module: "asker", version: 1, resources }));
  expect((await run("secret delete api spare old")).err).toContain("in use by job/once\n");
  expect((await run("secret delete api spare")).out).toBe("secret/api deleted: spare");
  expect(await run("secret delete secret/api")).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining("in use by cronjob/poll, asker/ask, job/once"),
  });
});
