import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { registerNode, runNextTask, startTestServer, type TestServer } from "../support/server.ts";

let server: TestServer;
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const logs = async (...argv: string[]) => server.mesh(["logs", ...argv]);

beforeAll(async () => {
  server = await startTestServer({ leaseSeconds: 3600 });
  await registerNode(server.client, "n1");
  const template = `schedule: "0 3 * * *"\njobTemplate: {image: "${image}"}\n`;
  const text = `name: nightly\n${template}---\nname: both\n${template}---\nname: both\nimage: ${image}\n`;
  expect((await server.mesh(["apply", "-f", "-"], text)).exitCode).toBe(0);
  await runNextTask(server.client, { node: "n1", exitCode: 0, output: "of both\n" });
  for (const id of ["one", "two"]) {
    await server.mesh(["trigger", "nightly", "--id", id]);
    await runNextTask(server.client, { node: "n1", exitCode: 0, output: `run ${id}\n` });
  }
  await server.mesh(["trigger", "both", "--id", "one"]);
  await runNextTask(server.client, { node: "n1", exitCode: 0, output: "run of both\n" });
  const record = { runId: "n1.greeter.hi-1", startedAt: Date.now(), finishedAt: Date.now() };
  const container = { type: "container", name: "hi", image, schedule: "0 3 * * *" };
  const module = { module: "greeter", version: 1, resources: [container] };
  await server.mesh(["apply", "-f", "-"], JSON.stringify(module));
  const run = { ...record, occurrenceAt: Date.now(), outcome: "succeeded", exitCode: 0 } as const;
  const common = {
    kind: "run",
    id: "r1",
    at: Date.now(),
    module: "greeter",
    container: "hi",
  } as const;
  await server.client.report({ node: "n1", reports: [{ ...common, record: run }] });
  const piece = { of: record.runId, number: 0, at: Date.now(), text: "good day\n" };
  await server.client.sendOutput({ node: "n1", pieces: [piece] });
});
afterAll(() => server.stop());

describe("mesh logs", () => {
  it.each([
    [["cronjob", "nightly"], "run two"],
    [["nightly"], "run two"],
    [["nightly-tone"], "run one"],
    [["job", "nightly-tone"], "run one"],
    [["cronjob", "both"], "run of both"],
    [["module", "greeter"], "good day"],
    [["greeter"], "good day"],
    [["n1.greeter.hi-1"], "good day"],
    [["-f", "n1.greeter.hi-1"], "good day"],
    [["nightly", "--since", "1h"], "run two"],
    [["nightly", "--since", "2100-01-01T00:00:00Z"], ""],
  ])("finds the work of %j", async (argv, out) => {
    expect(await logs(...argv)).toEqual({ exitCode: 0, out, err: "" });
  });

  it("asks which is meant, and reports where to look for what is not there", async () => {
    expect(await logs("both")).toMatchObject({
      exitCode: 2,
      err:
        "error: both is the name of a job and of a cronjob\n" +
        "help: specify the kind: mesh logs job both, or mesh logs cronjob both",
    });
    const none = await logs("none");
    expect(none).toMatchObject({ exitCode: 1, out: "" });
    expect(none.err).toMatch(/^error: no Job, CronJob, module or run has the name none\nhelp: /);
    expect((await logs("nightly", "--since", "soon")).err).toContain("not a valid time");
  });

  it("of a name that is not there: offers a CronJob that begins with it, or contains it", async () => {
    for (const name of ["night", "ightly"]) {
      expect(await logs(name)).toMatchObject({
        exitCode: 1,
        err: `error: no Job, CronJob, module or run has the name ${name}\nhelp: did you mean nightly?`,
      });
    }
    expect(await logs("cronjob")).toMatchObject({
      exitCode: 2,
      err: "error: missing cronjob name\nhelp: mesh logs cronjob NAME; mesh get cronjobs lists them",
    });
  });

  it("of a CronJob: prints what was started last, also when that does an earlier run again", async () => {
    const at = Math.floor(Date.now() / 60_000) * 60_000;
    const since = new Date(at - 3 * 86_400_000).toISOString();
    const to = new Date(at).toISOString();
    const { jobIds } = await server.client.backfill("default", "nightly", { from: since, to });
    for (const _ of jobIds) {
      await runNextTask(server.client, { node: "n1", exitCode: 1, output: "bad\n" });
    }
    const { jobId } = await server.client.rerun("default", jobIds[0] ?? "");
    await runNextTask(server.client, { node: "n1", exitCode: 0, output: "good\n" });
    const { exitCode, out, err } = await logs("nightly");
    expect([exitCode, out]).toEqual([0, "good"]);
    expect(err).toMatch(
      new RegExp(`^this is ${jobId}, the last of several runs for .*T03:00:00Z: mesh get runs `),
    );
  });
});
