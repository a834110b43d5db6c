import { chmodSync } from "node:fs";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { mesh } from "../support/mesh.ts";
import {
  eventually,
  registerNode,
  runNextTask,
  startTestServer,
  type TestServer,
  virtualClock,
} from "../support/server.ts";

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer();
  await registerNode(server.client, "n1");
});
afterAll(() => server.stop());

it("reports what needs attention, until it is done again", async () => {
  expect(await server.mesh(["status"])).toMatchObject({
    exitCode: 0,
    out: "nothing needs attention",
  });
  expect(await server.mesh(["status", "--check"])).toMatchObject({ exitCode: 0 });
  await server.mesh(["apply", "-f", "-"], `name: dump\nimage: ${image}\nbackoffLimit: 0\n`);
  await runNextTask(server.client, { node: "n1", exitCode: 3, output: "no space left\n" });
  const { out } = await eventually(async () => {
    const printed = await server.mesh(["status"]);
    return printed.out === "nothing needs attention" ? undefined : printed;
  });
  const [first, second, third, ...more] = out.split("\n");
  expect(first).toMatch(/^dump failed at \w{3} \d{4}-\d\d-\d\d \d\d:\d\d:\d\d \+\d\d:\d\d, /);
  expect([second, third, ...more]).toEqual([
    "  exit code 3: no space left",
    "  view logs  mesh logs job dump",
    "  rerun      mesh rerun dump",
    "  delete     mesh delete job dump",
  ]);
  const checked = await server.mesh(["status", "--check"]);
  expect(checked).toMatchObject({
    exitCode: 1,
    out: expect.stringMatching(/^dump failed/),
    err: "",
  });
  expect((await server.mesh(["logs", "job", "dump"])).out).toBe("no space left");
  const reported = JSON.parse((await server.mesh(["status", "-o", "json"])).out);
  expect(reported).toMatchObject({ attention: [{ kind: "failed", jobId: "dump", exitCode: 3 }] });
});

it("names the Jobs that failed in one line that does all of them again", async () => {
  const names = Array.from({ length: 12 }, (_, i) => `part-${String(i + 1).padStart(2, "0")}`);
  const fail = async (some: readonly string[]) => {
    for (const name of some) {
      await server.mesh(["apply", "-f", "-"], `name: ${name}\nimage: ${image}\nbackoffLimit: 0\n`);
      await runNextTask(server.client, { node: "n1", exitCode: 1 });
    }
  };
  const status = (text: string) =>
    eventually(async () => {
      const { out } = await server.mesh(["status"]);
      return out.includes(text) ? out : undefined;
    });
  await server.mesh(["delete", "job", "dump"]);
  await fail(names.slice(0, 2));
  const two = await status("failed 2 times");
  expect(two).toMatch(/^ {2}exit code 1$/m);
  expect(two).toMatch(/^ {2}rerun all +mesh rerun part-01 part-02$/m);
  await fail(names.slice(2));
  const all = await status("failed 12 times");
  expect(all).toContain(`rerun the latest  mesh rerun ${names.slice(2).join(" ")}\n`);
  expect(all).toMatch(/^ {2}remaining +2 more: /m);
});

it("reports which Jobs wait for a node, why, and how to let it take them", async () => {
  const clock = virtualClock(Date.now());
  const other = await startTestServer({ now: clock.now });
  try {
    await registerNode(other.client, "n1");
    await other.mesh(["cordon", "n1"]);
    await other.mesh(["apply", "-f", "-"], `name: dump\nimage: ${image}\n`);
    expect((await other.mesh(["status"])).out).toBe("nothing needs attention");
    clock.goTo(clock.now() + 90_000);
    await registerNode(other.client, "n1");
    const lines = (await other.mesh(["status"])).out.split("\n");
    expect(lines[0]).toMatch(/^dump has waited for a node since .*, \S.* ago$/);
    expect(lines.slice(1)).toEqual([
      "  every node is cordoned: n1",
      "  uncordon  mesh uncordon n1",
      "  details   mesh describe job dump",
    ]);
  } finally {
    await other.stop();
  }
});

it("reports that all schedules are paused, until when and why", async () => {
  await server.client.suspendAll({ until: "2999-01-01T00:00Z", because: "database upgrade" });
  const { out } = await server.mesh(["status"]);
  expect(out).toMatch(/^all schedules are paused until \w{3} 2999-01-01 .*: database upgrade$/m);
  await server.client.resumeAll();
  expect((await server.mesh(["status"])).out).not.toContain("paused");
});

it("counts failed Jobs against their own images", async () => {
  const own = await startTestServer();
  onTestFinished(own.stop);
  await registerNode(own.client, "n1");
  for (const name of ["a-1", "b-1", "a-2", "c-1", "b-2"]) {
    const manifest = `name: ${name}\nimage: example.org/${name[0]}:1\nbackoffLimit: 0\n`;
    await own.mesh(["apply", "-f", "-"], manifest);
    await runNextTask(own.client, { node: "n1", exitCode: 1 });
  }
  const groups = (await own.client.attention()).map(({ work, jobIds }) => [work, jobIds]);
  expect(Object.fromEntries(groups)).toEqual({
    "example.org/a:1": ["a-1", "a-2"],
    "example.org/b:1": ["b-1", "b-2"],
    "example.org/c:1": ["c-1"],
  });
});

it("lists a database that cannot be written, and fails the check", async () => {
  const own = await startTestServer();
  onTestFinished(own.stop);
  chmodSync(`${own.folder}/data/mesh.db`, 0o400);
  const { exitCode, out } = await own.mesh(["status", "--check"]);
  expect(out).toMatch(/^the server is unhealthy\n {2}\S+mesh\.db is read-only; [^\n]+$/);
  expect(exitCode).toBe(1);
  const listed = await own.mesh(["status", "-o", "json"]);
  expect(listed.exitCode).toBe(0);
  expect(JSON.parse(listed.out).serverProblems).toEqual([expect.stringContaining("read-only")]);
});

it("lists the server's problems when its database cannot be read either", async () => {
  const problems = ["PostgreSQL is not writable: connection refused"];
  const error = { code: "database.unusable", message: "connection refused" };
  const failing: typeof fetch = async (url) =>
    Response.json(`${url}`.endsWith("/health") ? { status: "failing", problems } : { error }, {
      status: 503,
    });
  const { exitCode, out } = await mesh(["status", "--check"], { fetch: failing });
  expect(out.split("\n")).toEqual([
    "the server is unhealthy",
    "  PostgreSQL is not writable: connection refused",
    "  problems of Jobs, schedules and nodes cannot be listed: connection refused",
  ]);
  expect(exitCode).toBe(1);
});
