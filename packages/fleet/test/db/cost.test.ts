import { DatabaseSync } from "node:sqlite";
import type { SqlStore } from "@mesh/scheduler/internal";
import { describe, expect, it } from "vitest";
import {
  type Bench,
  DAY,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";

/** Counts what is asked of the store, and keeps the statements of the fleet's own tables. */
function watched(store: SqlStore, seen: { texts: Set<string>; asked: number }): SqlStore {
  const count = <T extends object>(part: T): T =>
    Object.fromEntries(
      Object.entries(part).map(([name, call]) => {
        if (typeof call !== "function" || /^(notify|open|close)/.test(name)) {
          return [name, call];
        }
        return [
          name,
          (...values: unknown[]) => {
            const result = call(...values);
            // The other functions of a database only build SQL.
            if (!(result instanceof Promise)) return result;
            seen.asked += 1;
            if (typeof values[0] === "string") seen.texts.add(values[0]);
            return result;
          },
        ];
      }),
    ) as T;
  return { ...count(store), database: count(store.database) };
}

async function startWatched(options: Parameters<typeof startBench>[0] = {}) {
  const seen = { texts: new Set<string>(), asked: 0 };
  const bench = await startBench({ ...options, watch: (store) => watched(store, seen) });
  return { bench, seen };
}

const job = (name: string) =>
  ({ kind: "Job", name, image: IMAGE, resources: { cpu: "1m", memory: "6Mi" } }) as const;

describe("what it costs (counts, not seconds)", () => {
  it("a tick with nothing due asks the same of a thousand schedules as of none", async () => {
    const counts: number[] = [];
    for (const schedules of [0, 1_000]) {
      const { bench, seen } = await startWatched();
      for (let i = 0; i < schedules; i += 1) {
        const schedule = { name: `x${i}`, schedule: "0 0 1 1 *", jobTemplate: { image: IMAGE } };
        await bench.mesh.createCronJob("default", { kind: "CronJob", ...schedule });
      }
      await bench.settle();
      seen.asked = 0;
      await bench.fleet.pass();
      counts.push(seen.asked);
    }
    expect(counts[1]).toBe(counts[0]);
    expect(counts[0]).toBeLessThanOrEqual(12);
  });

  it("a report costs the same however many Jobs there are, and so does a batch", async () => {
    const costOf = async (jobs: number, reported: number): Promise<number> => {
      const { bench, seen } = await startWatched();
      for (let i = 0; i < jobs; i += 1) await bench.mesh.createJob("default", job(`j${i}`));
      const host = hostOf(bench);
      await host.join();
      const tasks = (await host.tasks()).slice(0, reported);
      seen.asked = 0;
      await bench.mesh.report({
        node: "a",
        reports: tasks.map(({ taskId }) => ({
          kind: "task",
          id: taskId,
          at: NOON,
          taskId,
          report: { status: "stopped", exitCode: 0 },
        })),
      });
      return seen.asked;
    };
    const one = await costOf(1, 1);
    expect(await costOf(200, 1)).toBe(one);
    expect(await costOf(200, 100)).toBe(one);
  });

  it("every query on its own tables uses an index", async () => {
    const file = `${temporaryFolder()}/mesh.db`;
    const { bench, seen } = await startWatched({ file });
    await ordinaryDay(bench, DAY / 12);
    const inbox = await openInbox();
    inbox.respond = (response) => response.destroy();
    const notify = [{ url: inbox.url, headers: {} }];
    const notifying = await startWatched({ notify });
    await ordinaryDay(notifying.bench, MINUTE);
    const database = new DatabaseSync(file);
    const scans: string[] = [];
    for (const text of [...seen.texts, ...notifying.seen.texts]) {
      if (!/^(select|update|delete|with)/.test(text)) continue;
      const asked = text.replace(/\bi\."\w+"|\$\d+/g, "null");
      const plan = database.prepare(`explain query plan ${asked}`);
      for (const { detail } of plan.all() as { detail: string }[]) {
        // Few of these exist, or they are read in the order of their key.
        const isSmall =
          /^SCAN (mesh_(nodes|namespaces|assignments|claims|modules|events|alerts|pauses)|[mahip]|w\d*)\b/;
        if (!/^SCAN/.test(detail) || /USING .*INDEX/.test(detail) || isSmall.test(detail)) continue;
        if (/CONSTANT|subquery|picked|\(join-/i.test(detail)) continue;
        scans.push(`${detail}: ${text}`);
      }
    }
    database.close();
    expect(scans).toEqual([]);
  }, 60_000);
});

/** Everything that a server is asked for. */
async function ordinaryDay(bench: Bench, ms: number): Promise<void> {
  const host = hostOf(bench);
  const { mesh } = bench;
  await host.join();
  await mesh.createCronJob("default", {
    kind: "CronJob",
    name: "c",
    schedule: "* * * * *",
    concurrencyPolicy: "Replace",
    jobTemplate: { image: IMAGE, backoffLimit: 1 },
  });
  await bench.advance(MINUTE);
  await host.beat();
  const [task] = await host.tasks();
  await host.report(task?.taskId as string, { status: "stopped", exitCode: 1 }, "no");
  await mesh.createJob("default", job("a"));
  await mesh.cancelJob("default", "a");
  await mesh.jobs("default");
  await mesh.tasks("default");
  await mesh.runs({ schedule: "c" });
  await mesh.runs({ namespace: "default" });
  await mesh.runs({ module: "m" });
  await mesh.decisions("default", "c");
  await mesh.events({ after: 0 });
  await bench.app.inject({ url: "/metrics", headers: { host: "127.0.0.1" } });
  await bench.advance(ms);
}
