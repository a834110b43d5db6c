import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { createClient, type MeshClient } from "@mesh/protocol";
import pg from "pg";
import { afterEach, describe, expect, it, onTestFinished } from "vitest";
import { type RunningServer, startServer } from "../src/index.ts";
import { IMAGE, nodeRequest, temporaryFolder } from "../test/support/harness.ts";
import { type Inbox, openInbox } from "../test/support/receiver.ts";

const ENTRY = new URL("../dist/index.js", import.meta.url).href;
const database = process.env.MESH_TEST_POSTGRES_URL;
const children: ChildProcess[] = [];

afterEach(() => {
  for (const child of children.splice(0)) child.kill("SIGKILL");
});

/** A server in a process of its own, which can be killed. */
async function launch(settings: object): Promise<{ child: ChildProcess; mesh: MeshClient }> {
  const config = JSON.stringify({ dev: true, port: 0, ...settings });
  const source = `import { startServer } from "${ENTRY}"; await startServer(${config});`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", source], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  children.push(child);
  for await (const line of createInterface({ input: child.stdout })) {
    const { msg, url } = JSON.parse(line) as { msg: string; url: string };
    if (msg === "listening") return { child, mesh: createClient({ baseUrl: url, fetch }) };
  }
  throw new Error("the server ended before it listened");
}

/** Lets a run of each of these schedules fail. */
async function failRuns(mesh: MeshClient, schedules: readonly string[]): Promise<void> {
  await mesh.register(nodeRequest("a"));
  for (const name of schedules) {
    const yearly = { kind: "CronJob", name, schedule: "0 0 1 1 *" } as const;
    await mesh.createCronJob("default", { ...yearly, jobTemplate: { image: IMAGE } });
    await mesh.triggerCronJob("default", name, { id: "t" });
  }
  const ended = new Set<string>();
  while (ended.size < schedules.length) {
    for (const { taskId } of (await mesh.poll({ node: "a" })).tasks) {
      if (ended.has(taskId)) continue;
      const report = { status: "stopped", exitCode: 1 } as const;
      const one = { kind: "task", id: taskId, at: Date.now(), taskId, report } as const;
      await mesh.report({ node: "a", reports: [one] });
      ended.add(taskId);
    }
  }
}

async function untilGot(inbox: Inbox, count: number): Promise<void> {
  while (inbox.got.length < count) await new Promise((resolve) => setTimeout(resolve, 50));
}

describe("notifications of servers that end at any moment (S9)", () => {
  it("one that was being sent when the server was killed is sent by the next", async () => {
    const inbox = await openInbox();
    inbox.status = 0;
    const settings = { dataDir: temporaryFolder(), notify: [{ url: inbox.url }] };
    const { child, mesh } = await launch(settings);
    await failRuns(mesh, ["report"]);
    await untilGot(inbox, 1);
    const gone = once(child, "exit");
    child.kill("SIGKILL");
    await gone;
    inbox.status = 200;
    await launch(settings);
    await untilGot(inbox, 2);
    expect(inbox.got[1]).toEqual({ ...inbox.got[0], headers: inbox.got[1]?.headers });
  });

  it.skipIf(database === undefined)(
    "two servers on one PostgreSQL send each one once",
    async () => {
      const inbox = await openInbox();
      const client = new pg.Client({ connectionString: database });
      await client.connect();
      await client.query(`create database notify_${process.pid}`);
      const address = new URL(database as string);
      address.pathname = `/notify_${process.pid}`;
      const notify = [{ url: inbox.url }];
      const settings = { databaseUrl: address.href, dev: true, port: 0, notify } as const;
      const servers: RunningServer[] = [];
      onTestFinished(async () => {
        for (const server of servers) await server.stop();
        await client.query(`drop database notify_${process.pid} with (force)`);
        await client.end();
      });
      for (const _ of [1, 2]) servers.push(await startServer({ ...settings, log: "silent" }));
      const names = Array.from({ length: 40 }, (_, i) => `report-${i}`);
      await failRuns(createClient({ baseUrl: servers[0]?.url as string, fetch }), names);
      await untilGot(inbox, names.length);
      await failRuns(createClient({ baseUrl: servers[1]?.url as string, fetch }), ["later"]);
      await untilGot(inbox, names.length + 1);
      // With nothing left in the outbox or the queue, neither server can send one again.
      const own = new pg.Client({ connectionString: address.href });
      await own.connect();
      onTestFinished(() => own.end());
      const unsent = `select from mesh_server.happenings
        union all select from mesh_server.messages where count <> 0`;
      await expect
        .poll(async () => (await own.query(unsent)).rows, { timeout: 60_000 })
        .toEqual([]);
      expect(inbox.got.map(({ schedule }) => schedule).sort()).toEqual([...names, "later"].sort());
    },
  );
});
