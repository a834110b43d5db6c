import { ApiError } from "@mesh/protocol";
import { describe, expect, it, vi } from "vitest";
import { createOutputs } from "../../src/containers/log-collector.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { pause } from "../../src/runtime/clock.ts";
import { silentLog } from "../../src/runtime/log.ts";
import { assignment, reportsOf } from "../support/assignments.ts";
import type { Behaviour } from "../support/simulated-engine.ts";
import { createWorld, moduleOf, runOnce, scheduled, type World } from "../support/world.ts";

/** A world of one task; of its output 1000 characters are sent whole, and then 100 a second. */
async function worldWith(behaviour: Behaviour): Promise<World> {
  const world = createWorld({ now: "09:00:00", behave: () => behaviour });
  await world.start();
  world.server.setTasks([assignment()]);
  return world;
}

/** Something is printed each 100 ms; every text is another one. */
function prints(count: number, length = 0): NonNullable<Behaviour["prints"]> {
  return Array.from({ length: count }, (_, index) => ({
    afterMs: (index + 1) * 100,
    text: `${index},`.padEnd(length, "x"),
  }));
}

const textOf = (all: NonNullable<Behaviour["prints"]>) => all.map(({ text }) => text).join("");
const isEnd = (one: { kind: string; report?: { status: string } }) =>
  one.kind === "task" && one.report?.status === "stopped";

describe("the output of a task", () => {
  it("reaches the server while the task runs, within half a second", async () => {
    const world = await worldWith({ prints: [{ afterMs: 5000, text: "half way" }] });
    await world.until("09:00:05.500");
    expect(world.server.printed("t1")).toBe("half way");
    expect(reportsOf(world).at(-1)).toMatchObject({ status: "running" });
  });

  it("that prints nothing costs no request and no timer", async () => {
    const world = await worldWith({ afterMs: 60_000 });
    await world.until("09:00:01");
    const waiting = world.clock.waiting;
    await world.until("09:00:59");
    expect(world.clock.waiting).toBe(waiting);
    await world.until("09:01:30");
    expect(world.server.pieces).toEqual([]);
    expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 0 });
  });

  it("is sent in few pieces when much is printed", async () => {
    const all = prints(200);
    const world = await worldWith({ prints: all, afterMs: 30_000 });
    await world.until("09:00:40");
    expect(world.server.printed("t1")).toBe(textOf(all));
    expect(world.server.pieces.length).toBeLessThan(100);
  });

  it("is whole at the server before the end of the task is known there", async () => {
    const world = await worldWith({ afterMs: 1000, output: "first", outputOnStop: "" });
    const { client } = world.server;
    const { sendOutput, report } = client;
    const order: string[] = [];
    Object.assign(client, {
      sendOutput: async (request: never) => {
        await new Promise<void>((resolve) => world.clock.after(700, resolve));
        order.push("output");
        return sendOutput(request);
      },
      report: async (request: { reports: never[] }) => {
        if (request.reports.some(isEnd)) order.push("end");
        return report(request as never);
      },
    });
    await world.until("09:00:05");
    expect(order).toEqual(["output", "end"]);
  });

  it("that the server does not take holds up the report of the end for two seconds only", async () => {
    const world = await worldWith({ afterMs: 1000, output: "text" });
    const refuse = () => Promise.reject(new ApiError(500, { code: "no", message: "no" }));
    Object.assign(world.server.client, { sendOutput: refuse });
    await world.until("09:00:02.500");
    expect(reportsOf(world).at(-1)).toMatchObject({ status: "running" });
    await world.until("09:00:03.500");
    expect(reportsOf(world).at(-1)).toMatchObject({ status: "stopped" });
  });

  it.each([
    [0, []],
    [8000, [{ of: "t1", number: 1 }]],
  ])("that takes %i ms to send is announced with the end as %j", async (delayMs, announced) => {
    const world = await worldWith({ afterMs: 1000, prints: prints(5) });
    const { client } = world.server;
    const { sendOutput } = client;
    client.sendOutput = async (request) => {
      await new Promise<void>((resolve) => world.clock.after(delayMs, resolve));
      return sendOutput(request);
    };
    const { calls } = vi.spyOn(client, "report").mock;
    await world.until("09:00:03.500");
    expect(reportsOf(world).at(-1)).toMatchObject({ status: "stopped" });
    expect(calls.flatMap(([request]) => request.pendingOutput ?? [])).toEqual(announced);
  });

  it("arrives over a connection on which a full request times out", async () => {
    const world = await worldWith({ output: "last" });
    const { client } = world.server;
    const { sendOutput } = client;
    client.sendOutput = async (request) => {
      const ms = JSON.stringify(request).length / 8;
      await new Promise<void>((resolve) => world.clock.after(Math.min(ms, 8000), resolve));
      return ms < 8000 ? sendOutput(request) : Promise.reject(new Error("no response"));
    };
    for (let number = 0; number < 8; number += 1) {
      world.journal.addPiece({ of: "other", number, at: 0, text: "x".repeat(30_000) });
    }
    await world.until("09:01:00");
    expect(world.server.printed("other")).toHaveLength(240_000);
  });

  it.each(["x", "語", "😀", "\u0001"])("of %j has no piece above 32 KiB of JSON", async (text) => {
    const printed = text.repeat(40_000);
    const settings = { output: { wholeCharacters: 100_000, charactersPerSecond: 100 } };
    const world = createWorld({ now: "09:00:00", settings, behave: () => ({ output: printed }) });
    await world.start();
    world.server.setTasks([assignment()]);
    const { calls } = vi.spyOn(world.server.client, "sendOutput").mock;
    await world.until("09:00:05");
    const pieces = calls.flatMap(([request]) => request.pieces.map((piece) => piece.text));
    const sizes = pieces.map((piece) => Buffer.byteLength(JSON.stringify(piece)));
    expect(pieces.join("")).toBe(printed);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(32_768);
  });

  it("is neither lost nor doubled while the server is away for a while", async () => {
    const all = prints(150);
    const world = await worldWith({ prints: all, afterMs: 20_000 });
    await world.until("09:00:03");
    world.server.deafen(true);
    await world.until("09:00:06");
    world.server.cut(true);
    world.server.deafen(false);
    await world.until("09:00:15");
    world.server.cut(false);
    await world.until("09:01:30");
    expect(world.server.printed("t1")).toBe(textOf(all));
    expect(world.journal.pieces(1)).toEqual([]);
  });

  it("is neither lost nor doubled wherever the agent is killed", async () => {
    const all = [...prints(40), { afterMs: 4100, text: "€ and 😀" }];
    for (let effect = 1; effect < 60; effect += 1) {
      const world = createWorld({
        now: "09:00:00",
        behave: () => ({ prints: all, afterMs: 5000, exitCode: 5 }),
      });
      world.server.setTasks([assignment()]);
      await world.start({ killAt: effect });
      await world.until("09:00:06");
      world.kill();
      await world.start();
      await world.until("09:01:00");
      expect(world.server.printed("t1"), `killed at deed ${effect}`).toBe(textOf(all));
      expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 5 });
      expect(world.journal.output("t1")).toBeUndefined();
    }
  });
});

describe("a task that prints too much", () => {
  it("is cut in the middle, and says how much was left out: 10 MB at once", async () => {
    const all = prints(100, 100_000);
    const world = await worldWith({ prints: all, afterMs: 11_000 });
    await world.until("09:00:15");
    const text = textOf(all);
    const printed = world.server.printed("t1");
    expect(printed.slice(0, 1000)).toBe(text.slice(0, 1000));
    expect(printed.slice(-40)).toBe(text.slice(-40));
    const pieces = world.server.pieces;
    const sent = pieces.reduce((sum, piece) => sum + piece.text.length, 0);
    const cut = pieces.reduce((sum, piece) => sum + (piece.cut ?? 0), 0);
    expect(sent + cut).toBe(text.length);
    expect(sent).toBeLessThan(1000 + 12 * 150);
  });

  it("for ever, while the server is away, fills neither disk nor memory", async () => {
    const world = await worldWith({ prints: prints(3000, 1000) });
    await world.until("09:00:01");
    world.server.cut(true);
    await world.until("09:05:00");
    expect(world.journal.piecesLength()).toBeLessThan(2000);
    world.server.cut(false);
    await world.until("09:06:00");
    expect(world.server.printed("t1")).toMatch(/<[0-9]{5,}>/);
  });

  it("characters of two halves are never torn apart", async () => {
    const world = await worldWith({ output: `a${"😀".repeat(5000)}`, afterMs: 1000 });
    await world.until("09:00:05");
    expect(world.server.printed("t1")).toMatch(/^a(😀)+<[0-9]+>(😀)+$/u);
  });
});

describe("a character that is printed in two parts", () => {
  it("is whole, also when the agent is restarted between them", async () => {
    const world = createWorld();
    const bytes = Buffer.from("10 €!");
    const readers: { give: (from: number, to: number) => void; from: string | undefined }[] = [];
    const engine = {
      ...world.engine,
      follow: (async (_, take, { from }) => {
        const give = (start: number, end: number) =>
          take({ bytes: bytes.subarray(start, end), next: String(end) });
        readers.push({ give, from });
        return new Promise(() => undefined);
      }) satisfies Engine["follow"],
    };
    const idle = {
      onOutput: () => undefined,
      onFatal: () => undefined,
      isDiskFull: () => false,
      log: silentLog,
    };
    const agent = () => {
      const end = new AbortController();
      createOutputs({ ...world, ...idle, engine, signal: end.signal }).follow("t1", "c1");
      return end;
    };
    const first = agent();
    readers[0]?.give(0, 4);
    await world.clock.advance(1000);
    first.abort();
    agent();
    expect(readers[1]?.from).toBe("4");
    readers[1]?.give(4, bytes.length);
    await world.clock.advance(1000);
    expect(world.journal.pieces(9).map(({ piece }) => piece.text)).toEqual(["10 ", "€!"]);
  });
});

describe("the output of a module's containers", () => {
  it("is sent under the id of each run", async () => {
    const behave = () => ({ output: "one page\0", afterMs: 500 });
    const world = createWorld({ now: "12:00:30", behave });
    await world.start();
    await world.declare(moduleOf("kometa", scheduled("* * * * *")));
    await world.until("12:02:30");
    const runs = world.startsOf("kometa-sync").map(({ spec }) => spec.environment.MESH_RUN_ID);
    expect(runs).toHaveLength(2);
    for (const run of runs) expect(world.server.printed(run ?? "")).toBe("one page\uFFFD");
  });

  it("goes on with the next attempt at a run-once step, which has the same id", async () => {
    let nth = 0;
    const behave = () => {
      nth += 1;
      return { output: `try ${nth};`, exitCode: 1, afterMs: 1 };
    };
    const world = createWorld({ now: "12:00:30", behave });
    await world.start();
    await world.declare(moduleOf("kometa", runOnce()));
    await world.until("12:00:35");
    const [run] = world.startsOf("kometa-seed");
    expect(world.server.printed(run?.spec.environment.MESH_RUN_ID ?? "")).toMatch(/^try 1;try 2;/);
  });
});

describe("the output of a container that has ended", () => {
  /** Each read of the log begins after the next of these delays. */
  async function worldWithDelays(delaysMs: number[]): Promise<World> {
    const world = createWorld({ now: "09:00:00", behave: () => ({ afterMs: 10, output: "all" }) });
    const { follow } = world.engine;
    world.engine.follow = async (id, take, options) => {
      await pause(world.clock, delaysMs.shift() ?? 0, options.signal);
      return follow(id, take, options);
    };
    await world.start();
    world.server.setTasks([assignment()]);
    return world;
  }

  it("has a notice where the engine has dropped a part", async () => {
    const world = await worldWithDelays([]);
    world.engine.follow = async (_, take) => {
      take({ bytes: Buffer.from("first"), next: "1" });
      take({ bytes: Buffer.from("last"), next: "2", followsGap: true });
    };
    await world.until("09:00:05");
    expect(world.server.printed("t1")).toMatch(/^first\nmesh: .* missing: .* size limit\nlast$/);
  });

  it("keeps that notice above the rate limit", async () => {
    const world = await worldWithDelays([]);
    world.engine.follow = async (_, take) => {
      take({ bytes: Buffer.alloc(9000, "a"), next: "1" });
      take({ bytes: Buffer.alloc(9000, "b"), next: "2", followsGap: true });
    };
    await world.until("09:00:05");
    expect(world.server.printed("t1")).toMatch(/size limit\nb+$/);
  });

  it.each([10, Number.POSITIVE_INFINITY])(
    "that arrives for %d seconds is read once",
    async (seconds) => {
      const world = createWorld({ now: "09:00:00", behave: () => ({ afterMs: 10 }) });
      let reads = 0;
      world.engine.follow = async (_, take, { signal }) => {
        reads += 1;
        for (let i = 0; i < seconds && !signal.aborted; i += 1) {
          take({ bytes: Buffer.from("x"), next: String(i) });
          await pause(world.clock, 1000, signal);
        }
      };
      await world.start();
      world.server.setTasks([assignment()]);
      await world.until("09:01:10");
      expect([reads, reportsOf(world).at(-1)]).toMatchObject([1, { status: "stopped" }]);
    },
  );

  it.each([
    [300_000, "removed"],
    [50_000, "removed"],
    [1, "running"],
  ])("that arrives at %i bytes a second leaves a stopped task %s", async (size, status) => {
    const settings = { output: { wholeCharacters: 1_000_000, charactersPerSecond: 100 } };
    const world = createWorld({ now: "09:00:00", settings, behave: () => ({}) });
    world.engine.follow = async (_, take, { signal }) => {
      for (let i = 0; !signal.aborted; i += 1) {
        take({ bytes: Buffer.alloc(size, "x"), next: String(i) });
        await pause(world.clock, 1000, signal);
      }
    };
    await world.start();
    world.server.setTasks([assignment()]);
    await world.until("09:00:02");
    world.server.setTasks([assignment({ desiredStatus: "removed" })]);
    await world.until("09:00:20");
    expect(reportsOf(world).at(-1)).toMatchObject({ status });
  });

  it.each([
    ["is whole if the engine is slow", [20_000, 20_000], "09:00:25", /^all$/],
    ["is read again if the first read hangs", [1e7, 0], "09:00:04", /^all$/],
    ["has a notice if every read hangs", [1e7, 1e7], "09:00:35", /mesh: .* may be missing/],
    ["keeps its end if every read hangs", [1e7, 1e7], "09:00:35", /ends with:\nall$/],
  ])("%s", async (_, delaysMs, time, output) => {
    const world = await worldWithDelays(delaysMs);
    await world.until(time);
    expect(world.server.printed("t1")).toMatch(output);
    expect(reportsOf(world).at(-1)).toMatchObject({ status: "stopped" });
  });
});
