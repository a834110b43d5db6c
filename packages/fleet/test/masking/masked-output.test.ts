import { join } from "node:path";
import { createClient, type OutputPiece } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import {
  type Bench,
  DAY,
  hostOf,
  IMAGE,
  injecting,
  NOON,
  pruner,
  refusalOf,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";

const PASSWORD = "plum-kettle-77";
const TOKENS = { full: "operator-0123456789", viewer: "viewer-0123456789", a: "node-0123456789" };
const auth = {
  devMode: false,
  operatorToken: TOKENS.full,
  readOnlyTokens: { viewer: TOKENS.viewer },
  nodeTokens: { a: TOKENS.a },
};
const secrets = [{ name: "db", env: "PASSWORD" }];
const step = { type: "container", name: "sync", image: IMAGE, schedule: "0 3 * * *" } as const;
const module = { kind: "Module", module: "shop", version: 1 } as const;

const joined = (pieces: readonly OutputPiece[]): string => pieces.map(({ text }) => text).join("");

/** A server with a secret, and a client for each kind of token. */
async function open(value = PASSWORD, options: { file?: string; clock?: Bench["clock"] } = {}) {
  const bench = await startBench({ auth, ...options });
  const clientOf = (token: string) =>
    createClient({ baseUrl: "http://127.0.0.1", fetch: injecting(bench.app), token });
  const [mesh, viewer, agent] = [
    clientOf(TOKENS.full),
    clientOf(TOKENS.viewer),
    clientOf(TOKENS.a),
  ];
  const host = hostOf({ ...bench, mesh: agent });
  await host.join();
  await mesh.setSecret("default", "db", { value });
  const numbers = new Map<string, number>();
  const print = async (of: string, ...texts: readonly string[]): Promise<void> => {
    const first = numbers.get(of) ?? 0;
    numbers.set(of, first + texts.length);
    const pieces = texts.map((text, i) => ({ of, number: first + i, at: bench.clock.now(), text }));
    await agent.sendOutput({ node: "a", pieces });
  };
  const nextRun = async (): Promise<string> => {
    const run = (await host.tasks())[0]?.taskId as string;
    await host.report(run, { status: "running" });
    return run;
  };
  const start = async (more: object = {}): Promise<string> => {
    await mesh.createJob("default", { kind: "Job", name: "dump", image: IMAGE, secrets, ...more });
    return nextRun();
  };
  const end = (run: string, exitCode = 0, tail?: string) =>
    host.report(run, { status: "stopped", exitCode }, tail);
  const get = async (url: string, token = TOKENS.viewer) =>
    bench.app.inject({ url, headers: { authorization: `Bearer ${token}` } });
  const shown = async (run: string): Promise<string> => joined(await viewer.output(run));
  return { ...bench, mesh, viewer, agent, host, print, nextRun, start, end, get, shown };
}

describe("a Job's secret in its output", () => {
  it("is shown only to a full token that reads the output itself", async () => {
    const { mesh, viewer, start, print, end, get, shown } = await open();
    const run = await start();
    await print(run, "error: no plum-", "kettle-77 here\n");
    await end(run, 1);
    const hidden = "error: no [redacted] here\n";
    expect(await shown(run)).toBe(hidden);
    expect(joined(await mesh.output(run, { secrets: "hide" }))).toBe(hidden);
    expect(joined((await get(`/api/output/${run}`, TOKENS.full)).json())).toBe(hidden);
    expect(await viewer.tasks("default")).toMatchObject([{ output: hidden }]);
    expect(JSON.stringify(await viewer.attention())).toContain(hidden.trim());
    expect(joined(await mesh.output(run))).toBe(`error: no ${PASSWORD} here\n`);
    const { error } = await refusalOf(viewer.output(run, { secrets: "show" }));
    expect(error.code).toBe("auth.read-only");
  });

  it("cannot be read character by character, while it runs or later", async () => {
    const { viewer, start, print, end, get } = await open();
    const run = await start();
    const characters = [...`<${PASSWORD}>${"-".repeat(15)}`];
    let followed = "";
    for (const [from, character] of characters.entries()) {
      await print(run, character);
      followed += joined(await viewer.output(run, { from }));
      expect((await viewer.tasks("default"))[0]?.output).toMatch(/^<?(\[redacted\])?>?-*$/);
    }
    expect(followed).toBe(`<[redacted]>${"-".repeat(15)}`);
    await end(run);
    let later = "";
    for (const from of characters.keys()) {
      later += joined(await viewer.output(run, { from, limit: 1 }));
    }
    expect(later).toBe(followed);
    for (let most = 2; most < characters.length; most += 4) {
      const pieces = (await get(`/api/output/${run}?maxCharacters=${most}`)).json();
      expect(joined(pieces)).toMatch(/^<(\[redacted\])?>?-*$/);
    }
  });

  it("holds back only its possible beginning, until the last chunk has arrived", async () => {
    const { viewer, agent, start, print, end, shown } = await open();
    const run = await start();
    await print(run, "one\ntwo plum");
    expect(await shown(run)).toBe("one\ntwo ");
    await agent.report({ node: "a", reports: [], pendingOutput: [{ of: run, number: 1 }] });
    await end(run);
    expect(await viewer.outputPage(run, { from: 1 })).toEqual({ items: [], isPending: true });
    await print(run, "s and a plum");
    expect(await shown(run)).toBe("one\ntwo plums and a plum");
    expect(await viewer.output(run, { from: 2 })).toMatchObject([{ number: 2, text: "plum" }]);
    expect(await viewer.outputPage(run, { from: 3 })).toEqual({ items: [] });
  });

  it.each([true, false])(
    "is hidden where a report cuts it, if pending is %s",
    async (isPending) => {
      const { viewer, agent, start, get } = await open();
      const taskId = await start();
      const output = `le-77 ${PASSWORD}\n`.padEnd(4096, "x");
      const report = { status: "stopped", exitCode: 0 } as const;
      await agent.report({
        node: "a",
        reports: [{ kind: "task", id: "r", at: NOON, taskId, report, output }],
        pendingOutput: isPending ? [{ of: taskId, number: 5 }] : [],
      });
      const dashboard = (await get(`/api/output/${taskId}`)).json();
      for (const view of [
        await viewer.outputPage(taskId),
        await viewer.tasks("default"),
        dashboard,
      ]) {
        expect(JSON.stringify(view)).toContain("] [redacted]\\nxxx");
        expect(JSON.stringify(view)).not.toContain("le-77");
      }
    },
  );

  it.each([
    ["7 characters", "1234567", "a 1234567 b", "a 1234567 b"],
    ["8 characters", "12345678", "a12345678b", "a[redacted]b"],
    ["a final line break", `${PASSWORD}\n`, `${PASSWORD}\nnext`, "[redacted]\nnext"],
    ["short lines", "ab\ncd\nef\ngh\n", "<ab\ncd\nef\ngh\n>", "<[redacted]\n>"],
    ["long lines", "first-line\nsecond-line", "2: second-line\r\n", "2: [redacted]\r\n"],
    ["bytes around it", PASSWORD, `\0\ufffd${PASSWORD}\0`, "\ufffd\ufffd[redacted]\ufffd"],
    ["an encoding", "p@ss word/1", "u:p%40ss%20word%2F1@db", "u:[redacted]@db"],
    ["a quote, under set -x", "it's-a-kettle", "+ x 'it'\\''s-a-kettle'", "+ x '[redacted]'"],
  ])("with %s", async (_, value, printed, expected) => {
    const { start, print, end, shown } = await open(value);
    const run = await start({ secrets: [{ name: "db", file: "db" }] });
    await print(run, printed);
    await end(run);
    expect(await shown(run)).toBe(expected);
  });

  it("is not another Job's", async () => {
    const { mesh, start, print, shown } = await open();
    await mesh.setSecret("default", "other", { value: "production" });
    const run = await start();
    await print(run, "production\n");
    expect(await shown(run)).toBe("production\n");
  });

  it("is hidden in a task's message and its events", async () => {
    const { viewer, host, start } = await open();
    await host.report(await start(), { status: "failed", message: `bad ${PASSWORD}` });
    const views = JSON.stringify([await viewer.jobs("default"), await viewer.events({ after: 0 })]);
    expect(views).toContain("bad [redacted]");
    expect(views).not.toContain(PASSWORD);
  });

  it("stays hidden in each attempt after a change, a deletion and a restart", async () => {
    const file = join(temporaryFolder(), "mesh.db");
    const first = await open(PASSWORD, { file });
    const earlier = await first.start({ backoffLimit: 1 });
    await first.mesh.setSecret("default", "db", { value: "second-value" });
    await first.print(earlier, `${PASSWORD}\n`);
    await first.end(earlier, 1);
    const later = await first.nextRun();
    await first.print(later, "second-value\n");
    await first.end(later);
    await first.mesh.deleteSecret("default", "db");
    await first.stop();
    first.clock.pass(6 * DAY);
    const { mesh, settle, shown } = await open("third-value", { file, clock: first.clock });
    const both = async () => (await shown(earlier)) + (await shown(later));
    expect(await both()).toBe("[redacted]\n[redacted]\n");
    await mesh.deleteJob("default", "dump");
    await settle();
    expect(await both()).toBe("[redacted]\n[redacted]\n");
  });

  it("has its former value deleted once no run or output can have it", async () => {
    const { fleet, mesh, clock, host, start, print, end, shown } = await open();
    const formerAfter = async (days: number): Promise<number> => {
      clock.pass(days * DAY);
      await host.beat();
      for (const prune = pruner(fleet); (await prune()) <= clock.now(););
      const text = `select value from ${fleet.database.table("former_secrets")}`;
      return (await fleet.database.exec(text, [])).length;
    };
    const run = await start();
    await mesh.setSecret("default", "db", { value: PASSWORD });
    expect(await formerAfter(0)).toBe(0);
    await mesh.setSecret("default", "db", { value: "second-value" });
    expect(await formerAfter(10)).toBe(1);
    await print(run, `${PASSWORD}\n`);
    await end(run);
    expect(await formerAfter(6)).toBe(1);
    expect(await shown(run)).toBe("[redacted]\n");
    expect(await formerAfter(2)).toBe(0);
    expect(await shown(run)).toBe("");
  });
});

describe("a step's secret in its output", () => {
  const runId = "a.shop.sync-29000000";
  async function withStep() {
    const bench = await open();
    await bench.mesh.setSecret("default", "other", { value: "production" });
    await bench.mesh.applyModule({ ...module, resources: [{ ...step, secrets }] });
    await bench.mesh.assignModule("shop", "a");
    return bench;
  }

  it("stays hidden after the module has dropped it, and it is deleted", async () => {
    const { mesh, print, shown } = await withStep();
    await print(runId, "production plum-ket", "tle-77\n");
    expect(await shown(runId)).toBe("production [redacted]\n");
    await mesh.applyModule({ ...module, resources: [step] });
    await mesh.deleteSecret("default", "db");
    expect(await shown(runId)).toBe("production [redacted]\n");
    await mesh.deleteModule("shop");
    expect(await shown(runId)).toBe("production [redacted]\n");
  });

  it.each(["run", "runOnce"] as const)("is hidden in the report of a %s", async (kind) => {
    const { viewer, host, print, shown } = await withStep();
    await print(runId, "a plum");
    expect(await shown(runId)).toBe("a ");
    const texts = { message: `bad ${PASSWORD}`, output: `${PASSWORD}\n` };
    const record = { outcome: "failed", runId, finishedAt: NOON, exitCode: 1, ...texts } as const;
    const common = { id: "r", at: NOON, module: "shop", container: "sync" };
    await host.send(
      kind === "run"
        ? { ...common, kind, record: { ...record, occurrenceAt: NOON } }
        : { ...common, kind, record },
    );
    expect(await shown(runId)).toBe("a plum");
    expect([...(await viewer.runs()), ...(await viewer.moduleSteps("shop"))]).toMatchObject([
      { record: { message: "bad [redacted]", output: "[redacted]\n" } },
    ]);
    expect(JSON.stringify(await viewer.events({ after: 0 }))).not.toContain(PASSWORD);
  });
});
