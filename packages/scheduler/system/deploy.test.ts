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

/** The README's service, with a handler that takes a second and honours its signal. */
function serviceCode(): string {
  const [code = ""] = examplesOf("packages/scheduler/README.md");
  const slow = `work: { report: async ({ runId, signal }) => {
    console.log("started", runId);
    await (await import("node:timers/promises")).setTimeout(1000, 0, { signal });
  } },`;
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2022 };
  return ts.transpileModule(code.replace(/work: \{ report.*/, slow), { compilerOptions })
    .outputText;
}

it.skipIf(process.env.MESH_TEST_POSTGRES_URL === undefined)(
  "the README's service, packed and behind PgBouncer, loses and repeats nothing in a deploy",
  async () => {
    const consumer = await installPacked(["pg", "express"]);
    onTestFinished(consumer.remove);
    const pooler = await startPgBouncer(await freshDatabase());
    onTestFinished(pooler.stop);
    writeFileSync(join(consumer.folder, "service.mjs"), serviceCode());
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
        ids.push((await web.enqueue({ work: "report", id: `job-${ids.length}` })).id);
        await sleep(100);
      }
    };

    const old = replica();
    await enqueueUntil(() => old.started.length > 8);
    const next = replica();
    await enqueueUntil(() => next.started.length > 0);
    const before = old.started.length;
    await enqueueUntil(() => old.started.length > before);
    old.child.kill("SIGTERM");
    await enqueueUntil(() => old.child.exitCode !== null);

    expect(await old.exited).toEqual([0, null]);
    for (const id of ids) {
      await expect
        .poll(() => web.job(id), POLL)
        .toMatchObject({ status: "succeeded", attempts: 1 });
    }
    expect([...old.started, ...next.started].sort()).toEqual(ids.sort());
  },
);
