import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";
import { startTestServer, type TestServer } from "../support/server.ts";

let server: TestServer;
let namespace = "n";
beforeAll(async () => {
  server = await startTestServer();
});
afterAll(() => server.stop());
beforeEach(async () => {
  namespace += "x";
  await server.client.createNamespace(namespace);
});

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const job = (more = "") => `name: seed\nimage: ${image}\n${more}`;
const cron = (name: string) =>
  `name: ${name}\nschedule: "0 9 1 1 *"\njobTemplate:\n  image: ${image}\n`;
const run = (line: string, ...documents: string[]) =>
  server.mesh(["-n", namespace, ...line.split(" "), "-f", "-"], documents.join("---\n"));
const names = async (ns = namespace) =>
  (await server.client.cronJobs(ns)).map(({ schedule }) => schedule.spec.name);
const owner = () => `--owner ${namespace}`;
const prune = () => `--prune ${owner()}`;

it("a renamed CronJob ends up once, and diff and a dry run show that first", async () => {
  await run(`apply ${owner()}`, cron("rep"));
  await run("apply", job());
  await run("apply", cron("rep"), cron("unowned"));
  await run("apply --owner other", cron("theirs"));
  await run(`apply ${owner()}`, cron("report"));
  expect((await run("diff", cron("report"))).exitCode).toBe(0);
  const diff = await run(`diff ${prune()}`, cron("report"));
  expect(diff.exitCode).toBe(1);
  expect(diff.out).toMatch(/^--- cronjob\/rep on the server\n\+\+\+ \/dev\/null\n.*^-name: rep$/ms);
  const dry = await run(`apply ${prune()} --dry-run`, cron("report"));
  expect(dry.out).toContain("cronjob/rep would be pruned");
  expect(await names()).toHaveLength(4);
  const { out } = await run(`apply ${prune()} -o json`, cron("report"));
  expect(JSON.parse(out).at(-1)).toEqual({ name: "cronjob/rep", outcome: "pruned" });
  expect(await names()).toEqual(["report", "theirs", "unowned"]);
  expect(await server.client.jobs(namespace)).toHaveLength(1);
  expect((await run(`diff ${prune()}`, cron("report"))).exitCode).toBe(0);
});

it("an owner adopts a CronJob, and a pruned one returns with its history", async () => {
  await run("apply", cron("a"));
  const uid = async () => (await server.client.cronJob(namespace, "a")).schedule.uid;
  const first = await uid();
  await run(`apply ${owner()} --dry-run`, cron("a"));
  expect((await run(`apply ${prune()}`, job())).out).not.toContain("pruned");
  expect((await run(`apply ${owner()}`, cron("a"))).out).toContain("now belongs to the owner");
  expect((await run(`apply ${prune()}`, job())).out).toContain("cronjob/a pruned");
  expect((await run(`apply ${prune()}`, cron("a"))).out).toContain("cronjob/a created");
  expect(await uid()).toBe(first);
});

it("a CronJob of another owner is refused before anything changes", async () => {
  await run("apply --owner other", cron("a"));
  const refused = await run(`apply ${prune()}`, cron("b"), cron("a"));
  expect(refused).toMatchObject({ exitCode: 1, err: expect.stringContaining('owner "other"') });
  expect((await run(`diff ${owner()}`, cron("a"))).exitCode).toBe(2);
  expect(await names()).toEqual(["a"]);
  const manifest = {
    kind: "CronJob",
    name: "a",
    schedule: "0 9 * * *",
    jobTemplate: { image },
  } as const;
  await expect(
    server.client.applyCronJob(namespace, manifest, { owner: "x" }),
  ).rejects.toMatchObject({
    error: { code: "cronjob.other-owner" },
  });
});

it("nothing is pruned without an owner, a manifest, valid files or a complete apply", async () => {
  await run(`apply ${owner()}`, cron("a"), job());
  await server.client.cancelJob(namespace, "seed");
  const results = [
    await run("apply --prune", cron("b")),
    await run("diff --prune", cron("b")),
    await run(`apply ${prune()}`, "# nothing\n"),
    await run(`apply ${prune()}`, cron("b"), "name: broken\n"),
    await run(`apply ${prune()}`, job("command: [other]\n")),
    await run(`apply ${prune()}`, cron("b"), job("command: [other]\n")),
  ];
  expect(results.map(({ exitCode }) => exitCode)).toEqual([2, 2, 2, 2, 1, 1]);
  expect(await names()).toEqual(["a"]);
});

it("the owner's CronJobs in another namespace stay, and the namespace is named", async () => {
  await server.mesh(["apply", "-f", "-", "--owner", namespace], cron("a"));
  const { err } = await run(`apply ${prune()}`, cron("b"));
  expect(err).toContain("this owner also has CronJobs in default");
  expect(await names("default")).toEqual(["a"]);
});

it("an owner that already has its CronJobs in two namespaces keeps both", async () => {
  await server.mesh(["apply", "-f", "-", "--owner", namespace], cron("twin"));
  expect((await run(`apply ${prune()}`, cron("twin"))).err).toContain(
    `first run: mesh delete -n default cronjob/twin`,
  );
  await run(`apply ${owner()}`, cron("twin"));
  expect((await run(`apply ${prune()}`, cron("twin"))).exitCode).toBe(0);
  expect([await names(), await names("default")]).toEqual([
    ["twin"],
    expect.arrayContaining(["twin"]),
  ]);
});

it("a module is pruned by the last of its owners, and never one that was applied without", async () => {
  const module = (name: string) => `module: ${name}\nversion: 1\nresources: []\n`;
  const modules = async () => (await server.client.modules()).map((one) => one.module);
  await run(`apply ${owner()}`, module("shared"), module("again"));
  await run("apply --owner other", module("shared"));
  await server.client.deleteModule("again");
  await run("apply", module("again"));
  // A CLI that lists only its CronJobs prunes only those.
  await server.client.prune(namespace, { owner: "other", keep: [] });
  await run(`apply ${prune()}`, cron("a"));
  expect(await modules()).toEqual(["again", "shared"]);
  expect((await run("apply --prune --owner other", cron("b"))).out).toContain(
    "module/shared pruned",
  );
  expect(await modules()).toEqual(["again"]);
});

it("a prune spares a later Job that has the name of an applied one", async () => {
  await run(`apply ${owner()}`, job());
  await server.client.cancelJob(namespace, "seed");
  await run("create", job());
  expect((await run(`apply ${prune()}`, cron("a"))).out).not.toContain("pruned");
  expect((await server.client.job(namespace, "seed")).state.job.status).toBe("pending");
});

it("a server without owners is sent no manifest", async () => {
  const old: typeof fetch = (url, init) => fetch(String(url).replace(/owners$/, "absent"), init);
  const argv = ["apply", "-n", namespace, "-f", "-", ...prune().split(" ")];
  const ran = await mesh(argv, { env: { MESH_SERVER: server.url }, fetch: old, stdin: cron("a") });
  expect(ran).toMatchObject({ exitCode: 1, err: expect.stringContaining("upgrade the server") });
  expect(await names()).toEqual([]);
});

it("a diff fails if the server cannot preview an apply", async () => {
  const old: typeof fetch = (url, init) => fetch(String(url).replace("preview=", "absent="), init);
  const argv = ["diff", "-n", namespace, "-f", "-"];
  const ran = await mesh(argv, { env: { MESH_SERVER: server.url }, fetch: old, stdin: cron("a") });
  expect(ran).toMatchObject({ exitCode: 2, err: expect.stringContaining("upgrade the server") });
});
