import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import ts from "typescript";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { examplesOf } from "../test/support/examples.ts";
import { freshDatabase } from "./fresh-database.ts";
import { installPacked } from "./packed.ts";
import { startPgBouncer } from "./pgbouncer.ts";

const POLL = { timeout: 60_000 };

/**
 * The README's service, with a handler that honours its signal. It takes a second, in three steps
 * if it has an input. With `isDirect`, `stop` itself is the first handler of SIGTERM.
 */
function serviceCode(isDirect: boolean): string {
  const [readme = ""] = examplesOf("packages/scheduler/README.md");
  const code = `${readme}\n${isDirect ? 'process.prependListener("SIGTERM", scheduler.stop);' : ""}`;
  const slow = `work: { report: async ({ runId, input, step, signal }) => {
    const { setTimeout } = await import("node:timers/promises");
    const work = (name, ms) => (console.log("started", name), setTimeout(ms, 0, { signal }));
    if (!input) return work(runId, 1000);
    for (const name of "abc") await step(name, () => work(runId + name, 330));
  } },`;
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 };
  return ts.transpileModule(code.replace(/work: \{ report.*/, slow), { compilerOptions })
    .outputText;
}

it.skipIf(process.env.MESH_TEST_POSTGRES_URL === undefined).each([false, true])(
  "the README's service, packed and behind PgBouncer, repeats nothing in a deploy (direct stop: %s)",
  async (isDirect) => {
    const consumer = await installPacked(["pg", "express"]);
    onTestFinished(consumer.remove);
    const pooler = await startPgBouncer(await freshDatabase());
    onTestFinished(pooler.stop);
    writeFileSync(join(consumer.folder, "service.mjs"), serviceCode(isDirect));
    const replica = () => {
      const env = { DATABASE_URL: pooler.url, PORT: "0" };
      const child = spawn(process.execPath, ["service.mjs"], { cwd: consumer.folder, env });
      onTestFinished(() => void child.kill("SIGKILL"));
      const started: string[] = [];
      createInterface(child.stdout).on("line", (line) => {
        if (line.startsWith("started job-")) started.push(line.slice("started ".length));
      });
      return { child, started, exited: once(child, "exit") };
    };
    const pool = new pg.Pool({ connectionString: pooler.url });
    const web = createScheduler({ store: postgresStore(pool), onEvent() {} });
    onTestFinished(() => web.stop().then(() => pool.end()));
    const ids: string[] = [];
    const enqueueUntil = async (isDone: () => boolean) => {
      while (!isDone()) {
        expect(ids.length).toBeLessThan(600);
        const job = { work: "report", id: `job-${ids.length}`, input: ids.length % 2 };
        ids.push((await web.enqueue(job)).id);
        await sleep(100);
      }
    };

    const old = replica();
    await enqueueUntil(() => old.started.length > 8);
    const next = replica();
    await enqueueUntil(() => next.started.length > 0);
    const before = old.started.length;
    await enqueueUntil(() => old.started.slice(before).some((name) => name.endsWith("a")));
    old.child.kill("SIGTERM");
    await enqueueUntil(() => old.child.exitCode !== null);

    expect(await old.exited).toEqual([0, null]);
    for (const id of ids) {
      await expect
        .poll(() => web.job(id), POLL)
        .toMatchObject({ status: "succeeded", attempts: 1 });
    }
    const parts = ids.flatMap((id, i) => (i % 2 ? [..."abc"].map((name) => id + name) : id));
    expect([...old.started, ...next.started].sort()).toEqual(parts.sort());
    const isHandedOver = (id: string) =>
      old.started.includes(`${id}a`) && next.started.includes(`${id}c`);
    // A handler this short ends within the drain, so none continues in the next process.
    expect(ids.filter(isHandedOver)).toEqual([]);
  },
);
