import { describe, expect, it, vi } from "vitest";
import type { DiskCheck } from "../../src/agent/health.ts";
import { assignment, reportsOf } from "../support/assignments.ts";
import type { Behaviour } from "../support/simulated-engine.ts";
import { createWorld } from "../support/world.ts";

const MiB = 1024 * 1024;
const settings = { output: { wholeCharacters: 10_000_000, charactersPerSecond: 100 } };

async function worldWith(behaviour: Behaviour, checkDisks: DiskCheck = () => undefined) {
  const world = createWorld({ now: "09:00:00", settings, checkDisks, behave: () => behaviour });
  await world.start();
  return world;
}

describe("output that waits for the server", () => {
  it("is sent for each run in turn, in that run's order", async () => {
    const world = await worldWith({ output: "short", afterMs: 1 });
    // Six of these pieces fit in a request.
    for (const [of, count] of Object.entries({ a: 18, b: 12 })) {
      for (let number = 0; number < count; number += 1) {
        world.journal.addPiece({ of, number, at: 0, text: "x".repeat(30_000) });
      }
    }
    const { calls } = vi.spyOn(world.server.client, "sendOutput").mock;
    world.server.setTasks([assignment()]);
    await world.until("09:00:05");
    const firsts = calls.map(([{ pieces }]) => `${pieces[0]?.of}:${pieces[0]?.number}`);
    expect(firsts).toEqual(["a:0", "b:0", "t1:0", "a:6", "b:6", "a:12"]);
  });

  it("is sent even if a new run prints during every request", async () => {
    const world = await worldWith({ output: "short", afterMs: 1 });
    const print = (of: string) => world.journal.addPiece({ of, number: 0, at: 0, text: "x" });
    const sent: string[] = [];
    const { sendOutput } = world.server.client;
    world.server.client.sendOutput = (request) => {
      sent.push(...request.pieces.map(({ of }) => of));
      if (sent.length === 1) print("backup");
      if (sent.length < 9) print(`upload-${sent.length}`);
      return sendOutput(request);
    };
    world.server.setTasks([assignment()]);
    await world.until("09:00:05");
    expect(sent.slice(0, 3)).toEqual(["t1", "backup", "upload-1"]);
  });

  it("is stored in few pieces during an outage, and survives a restart", async () => {
    const prints = Array.from({ length: 200 }, (_, index) => ({
      afterMs: index * 300,
      text: `${index}`.padEnd(index === 0 ? 300_000 : 500, "."),
    }));
    const world = await worldWith({ prints });
    const sendOutput = vi.spyOn(world.server.client, "sendOutput");
    sendOutput.mockRejectedValue(new Error("no response"));
    world.server.setTasks([assignment()]);
    await world.until("09:01:05");
    expect(world.journal.pieces(1000).length).toBeLessThan(20);
    expect(world.journal.piecesLength()).toBeGreaterThan(360_000);
    world.kill();
    sendOutput.mockRestore();
    await world.start();
    await world.until("09:01:10");
    expect(world.server.printed("t1")).toBe(prints.map(({ text }) => text).join(""));
  });

  it("is cut if it would fill the disk, and the Job keeps its result", async () => {
    const checkDisks: DiskCheck = (_, addedBytes = 0) => (addedBytes > MiB ? "full" : undefined);
    const world = await worldWith({ output: "x".repeat(MiB), afterMs: 1 }, checkDisks);
    world.server.setTasks([assignment()]);
    await world.until("09:00:05");
    const [start, cut, end] = world.server.printed("t1").split(/[<>]/);
    expect([start?.length, Number(cut), end?.length]).toEqual([MiB / 8, 0.875 * MiB - 4096, 4096]);
    expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 0 });
  });

  it.each([
    { name: "leaves room after a burst", printed: [MiB, 20_000], kept: 20_000 },
    { name: "is limited for short outputs too", printed: [MiB / 4, 20_000], kept: 4096 },
  ])("on a disk that it would fill $name", async ({ printed, kept }) => {
    const world = createWorld({
      now: "09:00:00",
      settings,
      checkDisks: (_, addedBytes = 0) => (addedBytes > 0 ? "full" : undefined),
      behave: () => ({ output: "x".repeat(printed.shift() ?? 0), afterMs: 1 }),
    });
    await world.start();
    vi.spyOn(world.server.client, "sendOutput").mockRejectedValue(new Error("no response"));
    world.server.setTasks([assignment()]);
    await world.until("09:00:05");
    const before = world.journal.piecesLength();
    world.server.setTasks([assignment({ taskId: "t2" })]);
    await world.until("09:00:10");
    expect(world.journal.piecesLength() - before).toBe(kept);
  });

  it.each([
    { backlog: 127 * MiB, printed: 300_000, kept: 300_000 },
    { backlog: 128 * MiB, printed: 300_000, kept: 4096 },
    { backlog: 191 * MiB, printed: 200_000, kept: 200_000 },
    { backlog: 192 * MiB, printed: 200_000, kept: 4096 },
  ])("keeps $kept of $printed characters behind $backlog", async ({ backlog, printed, kept }) => {
    const world = await worldWith({ output: "x".repeat(printed), afterMs: 1 });
    vi.spyOn(world.journal, "piecesLength").mockReturnValue(backlog);
    world.server.setTasks([assignment()]);
    await world.until("09:00:05");
    const notice = kept < printed ? `<${printed - kept}>` : "";
    const output = world.server.printed("t1");
    expect(output.replace(/x+/, ({ length }) => `${length}`)).toBe(`${notice}${kept}`);
  });
});
