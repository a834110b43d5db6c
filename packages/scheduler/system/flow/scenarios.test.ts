import { fork } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { FlowLimits } from "@mesh/concurrency";
import { describe, expect, it, onTestFinished } from "vitest";
import { FROM_SOURCES } from "../../../config/sources.ts";
import { type Entry, flowViolations } from "../../chaos/flow-laws.ts";
import { createScheduler } from "../../src/index.ts";
import { postgresStore } from "../../src/postgres.ts";
import { serverUrl } from "../postgres-fixture.ts";
import { busiestWindow, cluster, WAIT } from "./cluster.ts";

const SLOTS = 3;
const HOUR_MS = 3_600_000;
const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i));

async function startProcess(settings: object) {
  const child = fork(new URL("service.ts", import.meta.url), [JSON.stringify(settings)], {
    execArgv: FROM_SOURCES,
  });
  const exited = once(child, "exit");
  const kill = async () => {
    child.kill("SIGKILL");
    await exited;
  };
  onTestFinished(kill);
  expect(await Promise.race([once(child, "message"), exited])).toContain("started");
  return { hanging: once(child, "message").then(() => ({ pid: child.pid, kill })) };
}

async function threeProcesses(limits: FlowLimits = {}, queue = cluster(limits)) {
  const folder = mkdtempSync(join(tmpdir(), "mesh-flow-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "journal");
  const settings = {
    connectionString: serverUrl,
    schema: queue.schema,
    file,
    limits,
    slots: SLOTS,
  };
  const processes = await Promise.all(times(3, () => startProcess(settings)));
  const hanging = Promise.race(processes.map((one) => one.hanging));
  const journal = (): Entry[] =>
    readFileSync(file, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  const attempts = () => journal().filter((entry) => entry.type === "attempt.start");
  return {
    ...queue,
    hanging,
    attempts,
    openGate: () => appendFileSync(`${file}-open`, ""),
    /** Kills the process in which an attempt hangs, and so holds a slot, and restarts it. */
    async kill() {
      const { pid, kill } = await hanging;
      await kill();
      appendFileSync(file, `${JSON.stringify({ type: "died", pid })}\n`);
      await startProcess(settings);
    },
    /** Waits for this many successes, checks the laws, and returns the attempts. */
    async drain(total: number) {
      await queue.succeeded(total);
      expect(flowViolations(journal(), { task: limits })).toEqual([]);
      return attempts();
    },
  };
}

describe.skipIf(!serverUrl)("three processes, of which one is killed", () => {
  it("a password reset overtakes a newsletter", async () => {
    const app = await threeProcesses();
    // The gate keeps a backlog to overtake, however late the reset is enqueued.
    await app.enqueue(
      times(300, (i) => ({
        input: { durationMs: 40, hangsOnAttempt: Number(i === 9), isGated: i >= 200 },
      })),
    );
    await app.hanging;
    const restarted = app.kill();
    await app.enqueue([{ id: "reset", priority: 10, input: {} }]);
    const waiting = await app.count("jobs where status = 'pending'");
    app.openGate();
    await restarted;
    await app.drain(301);
    const reset = `select started_at from ${app.schema}.job_view where id = 'reset'`;
    const overtaken = await app.count(`job_view where started_at >= (${reset})`);
    // Only the claims that were already under way can come first.
    expect(overtaken).toBeGreaterThanOrEqual(Math.max(waiting - 4 * SLOTS, 50));
  });

  it("an API gets 10 requests a second", async () => {
    const app = await threeProcesses({ rateLimit: { starts: 10, perSeconds: 1 } });
    const enqueuedAt = Date.now();
    await app.enqueue(times(35, (i) => ({ input: { hangsOnAttempt: Number(i === 4) } })));
    await app.kill();
    const attempts = await app.drain(35);
    expect(await busiestWindow(app, 1_000)).toBeLessThanOrEqual(10);
    const delays = attempts.map(({ at }) => at - enqueuedAt).sort((a, b) => a - b);
    expect(delays.filter((ms, i) => ms < Math.floor(i / 10) * 1_000)).toEqual([]);
  });

  it("two PDFs are rendered at a time, also after the crash", async () => {
    const app = await threeProcesses({ concurrency: { global: 2 } });
    await app.enqueue(times(30, (i) => ({ input: { hangsOnAttempt: Number(i === 9) } })));
    await app.kill();
    await app.drain(30);
    const before = app.attempts().length;
    await app.enqueue(times(5, () => ({ input: { durationMs: HOUR_MS } })));
    await expect.poll(app.attempts, WAIT).toHaveLength(before + 2);
  });

  it("each tenant has one sync at a time, in order", async () => {
    const app = await threeProcesses({ ordered: true });
    const jobs = times(40, (sequence) => {
      const group = `tenant-${sequence % 4}`;
      const input = {
        group,
        sequence,
        hangsOnAttempt: Number(sequence === 8),
        failsOnAttempt: Number(sequence % 7 === 0),
      };
      return { group, input, priority: sequence, backoffLimit: 1 };
    });
    await app.enqueue(jobs);
    await app.kill();
    const ofTenant = (await app.drain(40)).filter(({ group }) => group === "tenant-0");
    expect(ofTenant.map(({ sequence }) => sequence)).toEqual([
      0, 0, 4, 8, 8, 12, 16, 20, 24, 28, 28, 32, 36,
    ]);
  });

  it("one reindex follows the last edit", async () => {
    const app = await threeProcesses();
    const edit = (sequence: number) => {
      const input = { debounceKey: "page", sequence, hangsOnAttempt: Number(sequence === 0) };
      return app.enqueue([{ input, debounce: { key: "page", seconds: 0.1 } }]);
    };
    await edit(0);
    await app.hanging;
    for (let sequence = 1; sequence <= 20; sequence += 1) await edit(sequence);
    await app.kill();
    expect((await app.drain(2)).map(({ sequence }) => sequence)).toEqual([0, 0, 20]);
  });

  it("one call retries all of yesterday's failures, and no others", async () => {
    const now = Date.now();
    const queue = cluster({});
    for (const [hoursAgo, length] of [
      [60, 5],
      [36, 1_200],
      [12, 5],
    ] as const) {
      await failInThePast(queue, now - hoursAgo * HOUR_MS, length);
    }
    const app = await threeProcesses({}, queue);
    const yesterday = { since: now - 48 * HOUR_MS, until: now - 24 * HOUR_MS };
    const [retried] = await Promise.all([app.client.retryMany(yesterday), app.kill()]);
    expect(retried).toEqual({ count: 1_200 });
    await app.drain(1_200);
    expect(await app.count("jobs where status = 'failed'")).toBe(10);
    expect(await app.client.retryMany(yesterday)).toEqual({ count: 0 });
  });
});

/** Enqueues Jobs, and fails them, on a store whose clock stands at `at`. */
async function failInThePast(
  { admin, schema }: ReturnType<typeof cluster>,
  at: number,
  length: number,
) {
  const store = postgresStore(admin, { schema, now: () => at });
  const task = () => Promise.reject(new Error("the remote service is down"));
  const past = createScheduler({ store, work: { task }, onEvent() {} });
  const inputs = times(length, (i) => ({ durationMs: 0, hangsOnAttempt: i === 99 ? 2 : 0 }));
  await past.enqueueMany(inputs.map((input) => ({ work: "task", input })));
  await past.runDue({ maxSeconds: 60 }).finally(() => past.stop());
}
