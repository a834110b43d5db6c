import { join } from "node:path";
import type { SqlStore } from "@mesh/scheduler/internal";
import { describe, expect, it } from "vitest";
import { checkConfig } from "../../src/server/config.ts";
import {
  type Bench,
  DAY,
  eventTypes,
  HOUR,
  IMAGE,
  nodeRequest,
  onlyTask,
  refusalOf,
  SECOND,
  startBench,
  temporaryFolder,
  withHost,
} from "../support/harness.ts";

const settings = { disconnectToleranceSeconds: 300 };

async function running(options: Parameters<typeof startBench>[0] = {}, spec: object = {}) {
  const bench = await withHost({ settings, ...options });
  await bench.mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE, ...spec });
  const taskId = await onlyTask(bench.host);
  await bench.host.report(taskId, { status: "running" });
  return { ...bench, taskId };
}

async function expectLostAfter({ mesh, advance }: Bench, seconds: number) {
  await advance(seconds * SECOND - 1);
  expect((await mesh.job("default", "j")).state.job.status).toBe("running");
  await advance(1);
  expect((await mesh.job("default", "j")).state.tasks).toMatchObject([
    { failureReason: "nodeLost" },
  ]);
}

describe("a silent node (S4)", () => {
  it("gets no new work after the lease, and loses its tasks after the tolerance", async () => {
    const bench = await running();
    await bench.advance(30 * SECOND);
    await bench.mesh.createJob("default", { kind: "Job", name: "next", image: IMAGE });
    expect(await onlyTask(bench.host)).toBe(bench.taskId);
    expect((await refusalOf(bench.mesh.removeNode("a"))).error.code).toBe("node.has-tasks");
    await expectLostAfter(bench, 270);
    await bench.advance(600 * SECOND);
    const events = (await eventTypes(bench)).filter((type) => type.startsWith("node."));
    expect(events).toEqual(["node.joined", "node.unreachable", "node.lost"]);
  });

  it("has the whole tolerance again after a heartbeat", async () => {
    const bench = await running();
    await bench.advance(299 * SECOND);
    await bench.host.beat();
    await expectLostAfter(bench, 300);
  });

  it("is not charged the time without a server, and keeps the tolerance it was granted", async () => {
    const file = join(temporaryFolder(), "state.db");
    const first = await running({ file });
    await first.advance(100 * SECOND);
    await first.stop();
    first.clock.pass(HOUR);
    await expectLostAfter(await startBench({ file, clock: first.clock }), 200);
  });

  it.each([
    ["down", /./, 300],
    ["read-only", /^update/, 290],
  ])("is not charged the time in which the database is %s", async (_, refused, seconds) => {
    let isFailing = false;
    const watch = ({ database, ...store }: SqlStore): SqlStore => ({
      ...store,
      database: {
        ...database,
        exec: (text, values) =>
          isFailing && refused.test(text)
            ? Promise.reject(new Error("no"))
            : database.exec(text, values),
      },
    });
    const bench = await running({ watch });
    isFailing = true;
    for (let i = 0; i < 100; i += 1) {
      bench.clock.pass(5 * SECOND);
      await bench.fleet.leases.check().catch(() => undefined);
    }
    isFailing = false;
    await expectLostAfter(bench, seconds);
  });

  it("keeps the lease it was granted when the server's is lowered", async () => {
    const file = join(temporaryFolder(), "state.db");
    const first = await running(
      { file, settings: { leaseSeconds: 600 } },
      { disconnectToleranceSeconds: 60 },
    );
    await first.stop();
    await expectLostAfter(await startBench({ file, clock: first.clock }), 600);
  });

  it("has time to report after an outage, also if its heartbeat comes first", async () => {
    const { clock, host, fleet, advance } = await running();
    clock.pass(60 * SECOND);
    await host.beat();
    expect(fleet.leases.awaitsReportsUntil()).toBeGreaterThan(clock.now());
    await advance(3 * SECOND);
    expect(fleet.leases.awaitsReportsUntil()).toBeUndefined();
  });

  it("is charged a third of a lease at most for a frozen server", async () => {
    const bench = await running();
    bench.clock.pass(HOUR);
    await bench.fleet.leases.check({ isPeriodic: true });
    await expectLostAfter(bench, 290);
  });
});

it("a running task stays assigned when its secret is missing", async () => {
  const { mesh, host, fleet } = await withHost();
  await mesh.setSecret("default", "token", { value: "x" });
  await mesh.createJob("default", {
    kind: "Job",
    name: "j",
    image: IMAGE,
    secrets: [{ name: "token" }],
  });
  await host.report(await onlyTask(host), { status: "running" });
  await fleet.database.exec(`delete from ${fleet.database.table("secrets")}`, []);
  expect(await host.tasks()).toMatchObject([{ desiredStatus: "running" }]);
});

it("an agent is sent the lease and the tolerance", async () => {
  const { mesh } = await startBench({ settings });
  expect(await mesh.register(nodeRequest("a"))).toMatchObject(settings);
});

const configOf = (given: object) => checkConfig({ dataDir: "x", dev: true, ...given });

it.each([
  [{}, 30, 300],
  [{ leaseSeconds: 10 }, 10, 300],
  [{ leaseSeconds: 600 }, 600, 600],
  [{ disconnectToleranceSeconds: 10 }, 10, 10],
  [{ leaseSeconds: 5, disconnectToleranceSeconds: 60 }, 5, 60],
])(
  "%o means a lease of %i s and a tolerance of %i s",
  (given, leaseSeconds, disconnectToleranceSeconds) => {
    expect(configOf(given)).toMatchObject({ leaseSeconds, disconnectToleranceSeconds });
  },
);

it("a tolerance below an explicit lease is refused", () => {
  expect(() => configOf({ leaseSeconds: 9, disconnectToleranceSeconds: 8 })).toThrow("shorter");
});

it("a finished Job is kept as long as the server's keepDays says", async () => {
  const { keepDays } = configOf({ keepDays: { jobs: 30 } });
  const { mesh, host, taskId, advance } = await running({ settings: { keepDays } });
  await host.report(taskId, { status: "stopped", exitCode: 0 });
  await advance(29 * DAY);
  expect(await mesh.jobs("default")).toHaveLength(1);
  await advance(2 * DAY);
  expect(await mesh.jobs("default")).toEqual([]);
});
