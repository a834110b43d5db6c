import {
  ApiError,
  LinkError,
  type NodeStatus,
  type RegisterRequest,
  type Report,
} from "@mesh/protocol";
import { describe, expect, it, vi } from "vitest";
import type { NewReport } from "../../src/journal/journal.ts";
import { sqliteJournal } from "../../src/journal/sqlite.ts";
import { type Log, silentLog } from "../../src/runtime/log.ts";
import { createWakeSignal } from "../../src/runtime/wake-signal.ts";
import { createLink } from "../../src/server/connection.ts";
import type { AgentClient } from "../../src/server/context.ts";
import { createServerClock } from "../../src/server/server-clock.ts";
import { virtualClock } from "../support/virtual-clock.ts";

const STATUS: NodeStatus = { generation: 0, applied: true, current: true, problems: [] };
const REGISTRATION: RegisterRequest = {
  node: "n1",
  labels: {},
  capacity: { cpuMillicores: 1, memoryBytes: 1 },
  engine: { kind: "simulated", version: "1" },
  agentVersion: "test",
  zoneData: "test",
};
const LEASE = { leaseSeconds: 30, serverVersion: "test", serverTime: 1 };

interface Call {
  readonly what: "register" | "heartbeat" | "poll" | "report" | "sendOutput";
  readonly at: number;
}

/** A connection to a server whose responses the test supplies. Any other call never returns. */
function linked(responses: Partial<AgentClient>, log: Log = silentLog) {
  const clock = virtualClock(0);
  const journal = sqliteJournal(":memory:");
  const calls: Call[] = [];
  const end = new AbortController();
  const [reports, heartbeats, output] = [
    createWakeSignal(),
    createWakeSignal(),
    createWakeSignal(),
  ];
  const leases: { sentAt: number }[] = [];
  const client = (what: Call["what"]) => (request: never, options: never) => {
    calls.push({ what, at: clock.elapsed() });
    const response = responses[what] as
      | ((request: never, options: never) => Promise<never>)
      | undefined;
    return response === undefined
      ? new Promise<never>(() => undefined)
      : response(request, options);
  };
  const link = createLink({
    client: {
      register: client("register"),
      heartbeat: client("heartbeat"),
      poll: client("poll"),
      report: client("report"),
      sendOutput: client("sendOutput"),
    } as unknown as AgentClient,
    registration: REGISTRATION,
    unenforced: () => [],
    journal,
    clock,
    log,
    signal: end.signal,
    reports,
    heartbeats,
    output,
    status: () => STATUS,
    generation: () => 0,
    modules: () => [],
    stopping: () => [],
    ending: () => [],
    serverClock: createServerClock(clock),
    secretsRevision: () => undefined,
    deletions: { take: () => undefined, results: () => undefined },
    onLease: (lease) => leases.push(lease),
    onOpenRuns: () => undefined,
    onCancel: () => undefined,
    onPoll: () => true,
    onAcknowledged: () => undefined,
  });
  void link.run(Promise.resolve());
  const times = (what: Call["what"]) =>
    calls.filter((one) => one.what === what).map(({ at }) => at);
  return { clock, journal, reports, heartbeats, leases, times, stop: () => end.abort() };
}

const report = (taskId: string, output = ""): NewReport => ({
  kind: "task",
  at: 1,
  taskId,
  report: { status: "stopped", exitCode: 0 },
  output,
});

describe("the agent's side of the link", () => {
  it("asks for nothing before the server knows the node, and waits longer after each failure", async () => {
    let tries = 0;
    const world = linked({
      register: async () => {
        tries += 1;
        if (tries < 5) throw new LinkError("http://server", new Error("connect ECONNREFUSED"));
        return LEASE;
      },
    });
    await world.clock.advance(60_000);
    expect(world.times("register")).toEqual([0, 1000, 3000, 5000, 7000]);
    expect(world.times("poll")).toEqual([7000]);
    world.stop();
  });

  it("takes no lease and no work from a server that is too old, and logs why", async () => {
    const warnings: unknown[] = [];
    const log = { ...silentLog, warn: (_: unknown, message?: string) => warnings.push(message) };
    const register = async () => ({ leaseSeconds: 30, serverVersion: "0.4.0" });
    const world = linked({ register }, log);
    await world.clock.advance(60_000);
    expect(warnings).toEqual(["the server's version 0.4.0 is too old for this agent; upgrade it"]);
    expect([world.leases, world.times("poll"), world.times("report")]).toEqual([[], [], []]);
    world.stop();
  });

  it("heartbeats as often under a long lease, so that the server can tell a reboot from a clone", async () => {
    const lease = { ...LEASE, leaseSeconds: 600 };
    const world = linked({ register: async () => lease, heartbeat: async () => lease });
    await world.clock.advance(16_000);
    expect(world.times("heartbeat")).toEqual([0, 7500, 15_000]);
    world.stop();
  });

  it("registers with the tasks that it has started", async () => {
    const register = vi.fn(() => Promise.reject(new Error("in use")));
    const world = linked({ register });
    for (const phase of ["starting", "running", "ended"] as const) {
      world.journal.putTask({ taskId: phase, phase });
    }
    await world.clock.advance(2000);
    expect(register.mock.lastCall).toMatchObject([
      { startedTasks: ["ended", "running"] },
      undefined,
    ]);
    world.stop();
  });

  it("heartbeats four times in a lease, at once when the status changed, and counts from the send", async () => {
    const world = linked({ register: async () => LEASE, heartbeat: async () => LEASE });
    await world.clock.advance(16_000);
    expect(world.times("heartbeat")).toEqual([0, 7500, 15_000]);
    world.heartbeats.notify();
    await world.clock.advance(1000);
    expect(world.times("heartbeat")).toEqual([0, 7500, 15_000, 16_000]);
    expect(world.leases.map(({ sentAt }) => sentAt)).toEqual([0, 0, 7500, 15_000, 16_000]);
    world.stop();
  });

  it("renews its lease in time with a server that was away for half of it (S4)", async () => {
    const world = linked({
      register: async () => LEASE,
      heartbeat: async () => {
        const now = world.clock.elapsed();
        if (now > 0 && now < 15_000) throw new LinkError("http://server", new Error("refused"));
        return LEASE;
      },
    });
    // Its tasks are stopped after 20 s, a grace before the lease ends.
    await world.clock.advance(19_000);
    expect(world.leases.at(-1)?.sentAt).toBeGreaterThan(0);
    world.stop();
  });

  it("registers again with a server that lost the node", async () => {
    let known = true;
    const world = linked({
      register: async () => {
        known = true;
        return LEASE;
      },
      heartbeat: async () => {
        if (!known) throw new ApiError(404, { code: "node.unknown", message: "no such node" });
        return LEASE;
      },
    });
    await world.clock.advance(1000);
    known = false;
    await world.clock.advance(20_000);
    expect(world.times("register")).toHaveLength(2);
    world.stop();
  });

  it("sends each report until it is acknowledged, and no longer (A8)", async () => {
    const seen: string[] = [];
    let deaf = true;
    const world = linked({
      register: async () => LEASE,
      report: async ({ reports }) => {
        seen.push(...reports.map(({ id }) => id));
        if (deaf) throw new LinkError("http://server", new Error("socket hang up"));
        return { acknowledged: reports.map(({ id }) => id) };
      },
    });
    const { id } = world.journal.addReport(report("t1"));
    world.reports.notify();
    await world.clock.advance(10_000);
    expect(seen.length).toBeGreaterThan(2);
    deaf = false;
    await world.clock.advance(60_000);
    expect(new Set(seen)).toEqual(new Set([id]));
    const before = seen.length;
    await world.clock.advance(600_000);
    expect(seen).toHaveLength(before);
    expect(world.journal.pendingReports(1)).toEqual([]);
    world.stop();
  });

  it("sends much output in several requests, each within what a server reads at once", async () => {
    const sizes: number[] = [];
    const world = linked({
      register: async () => LEASE,
      report: async (request) => {
        sizes.push(Buffer.byteLength(JSON.stringify(request)));
        return { acknowledged: request.reports.map(({ id }) => id) };
      },
    });
    for (let index = 0; index < 90; index += 1) {
      world.journal.addReport(report(`t${index}`, "\u0001".repeat(4096)));
    }
    world.reports.notify();
    await world.clock.advance(1000);
    expect(world.journal.pendingReports(1)).toEqual([]);
    expect(Math.max(...sizes)).toBeLessThan(512 * 1024);
    world.stop();
  });

  it("one report that the server cannot read holds up no other", async () => {
    const taken: string[] = [];
    const world = linked({
      register: async () => LEASE,
      report: async ({ reports }) => {
        const isBad = (one: Report) => one.kind === "task" && one.taskId === "bad";
        if (reports.some(isBad)) throw new ApiError(400, { code: "body.invalid", message: "no" });
        taken.push(...reports.map((one) => (one.kind === "task" ? one.taskId : "")));
        return { acknowledged: reports.map(({ id }) => id) };
      },
    });
    for (const taskId of ["t1", "bad", "t2"]) world.journal.addReport(report(taskId));
    world.reports.notify();
    await world.clock.advance(1000);
    expect(taken).toEqual(["t1", "t2"]);
    world.journal.addReport(report("t3"));
    world.reports.notify();
    await world.clock.advance(120_000);
    expect(taken).toEqual(["t1", "t2", "t3"]);
    expect(world.journal.pendingReports(9)).toHaveLength(1);
    world.stop();
  });
});

describe("what the log says of a server that does not respond", () => {
  const HOW_TO_JOIN =
    "set MESH_JOIN_TOKEN to a token that `mesh node token` prints, and leave out MESH_TOKEN";

  it("is what is wrong and what to change, once, and again when it is something else", async () => {
    const lines: object[] = [];
    const log = {
      ...silentLog,
      warn: (fields: object, text: string) => lines.push({ ...fields, text }),
    };
    const refused = Object.assign(new Error("connect"), { code: "ECONNREFUSED" });
    let error: Error = new LinkError("http://server", refused);
    const { clock, stop } = linked({ register: () => Promise.reject(error) }, log);
    await clock.advance(10_000);
    error = new ApiError(401, { code: "auth.token", message: "no such token", help: "MESH_TOKEN" });
    await clock.advance(30_000);
    error = new ApiError(403, { code: "auth.node", message: "this is an operator's", help: "no" });
    await clock.advance(60_000);
    error = new ApiError(400, { code: "shape.value", message: "an error", help: "fix it" });
    await clock.advance(60_000);
    stop();
    expect(lines).toMatchObject([
      { text: "connection refused at http://server", help: expect.stringContaining("MESH_SERVER") },
      { text: "the server rejected a request: no such token", help: HOW_TO_JOIN },
      { text: "the server rejected a request: this is an operator's", help: HOW_TO_JOIN },
      { text: "the server rejected a request: an error", help: "fix it" },
    ]);
  });
});

describe("a server that has been taken over", () => {
  it.each([-30, 0, 0.001, 1e308])(
    "a lease of %f seconds is invalid: no work, no haste (S4)",
    async (leaseSeconds) => {
      const { clock, leases, times } = linked({
        register: async () => LEASE,
        heartbeat: async () => ({ ...LEASE, leaseSeconds }),
      });
      await clock.advance(60_000);
      expect(leases).toHaveLength(1);
      expect(times("heartbeat").length).toBeLessThan(40);
      const never = linked({ register: async () => ({ ...LEASE, leaseSeconds }) });
      await never.clock.advance(60_000);
      expect(never.leases).toEqual([]);
      expect(never.times("poll")).toEqual([]);
    },
  );

  it("that returns every poll at once is polled ten times a second at most", async () => {
    let responses = 0;
    const { clock, times, stop } = linked({
      register: async () => LEASE,
      poll: async () => {
        responses += 1;
        // The test's own end, should nothing slow the agent down.
        if (responses > 500) return new Promise(() => undefined);
        return { isWhole: false, tasks: [] };
      },
    });
    await clock.advance(10_000);
    stop();
    expect(times("poll").length).toBeLessThan(130);
  });

  it("that acknowledges what was never sent gets the reports at the pace of failures", async () => {
    let responses = 0;
    const { clock, journal, times } = linked({
      register: async () => LEASE,
      report: async () => {
        responses += 1;
        if (responses > 500) return new Promise(() => undefined);
        return { acknowledged: ["other-1"] };
      },
    });
    journal.addReport(report("t1"));
    await clock.advance(60_000);
    expect(times("report").length).toBeLessThan(10);
    expect(journal.pendingReports(10)).toHaveLength(1);
  });
});

describe("reports that the server refuses", () => {
  it.each([400, 500])("more than a batch of them (%i) hold up no other (A8)", async (status) => {
    const taken: string[] = [];
    const { clock, journal, reports } = linked({
      register: async () => LEASE,
      report: async ({ reports: sent }) => {
        const ids = sent.map((one) => (one.kind === "task" ? one.taskId : ""));
        if (ids.some((id) => id.startsWith("bad")))
          throw new ApiError(status, { code: "no", message: "no" });
        taken.push(...ids);
        return { acknowledged: sent.map(({ id }) => id) };
      },
    });
    for (let index = 0; index < 150; index += 1) journal.addReport(report(`bad-${index}`));
    journal.addReport(report("good"));
    await clock.advance(30_000);
    expect(taken).toEqual(["good"]);
    journal.addReport(report("later"));
    reports.notify();
    await clock.advance(5_000);
    expect(taken).toEqual(["good", "later"]);
    expect(journal.pendingReports(500)).toHaveLength(150);
  });
});
