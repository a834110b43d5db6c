import { describe, expect, it } from "vitest";
import { readShownOutput } from "../../src/jobs/logs.ts";
import { pruner } from "../../src/server/retention.ts";
import {
  type Bench,
  DAY,
  hostOf,
  IMAGE,
  MINUTE,
  onlyTask,
  refusalOf,
  startBench,
  withHost,
} from "../support/harness.ts";

const limits = { ofRun: 10_000, ofAll: 100_000, days: 7 };

/** A node that sends what its runs print. */
async function printing(options: Parameters<typeof startBench>[0] = { output: limits }) {
  const bench = await startBench(options);
  await hostOf(bench).join();
  const print = (name: string, number: number, text: string, cut?: number) => {
    const piece = { of: runOf(name), number, at: bench.clock.now(), text, ...(cut ? { cut } : {}) };
    return bench.mesh.sendOutput({ node: "a", pieces: [piece] });
  };
  return { bench, print };
}

/** The id of a run of a module's container on the node. */
const runOf = (name: string): string => `a.m.${name}`;

const textsOf = async ({ mesh }: Bench, name: string, from = 0) =>
  (await mesh.output(runOf(name), { from })).map(({ text }) => text);

describe("what runs print", () => {
  it("is read from any piece on, and a piece that comes again changes nothing", async () => {
    const { bench, print } = await printing();
    await print("one", 0, "first\n");
    await print("one", 1, "second\n", 5);
    await print("one", 0, "another first\n");
    expect(await textsOf(bench, "one")).toEqual(["first\n", "second\n"]);
    expect(await bench.mesh.output(runOf("one"), { from: 1 })).toEqual([
      { number: 1, at: bench.clock.now(), text: "second\n", cut: 5 },
    ]);
    expect(await textsOf(bench, "other")).toEqual([]);
  });

  it("is pending up to the piece that its own node has announced", async () => {
    const { bench, print } = await printing();
    await hostOf(bench, "b").join();
    const of = runOf("one");
    const announce = (node: string) =>
      bench.mesh.report({ node, reports: [], pendingOutput: [{ of, number: 1 }] });
    const isPending = async (from: number) => (await bench.mesh.outputPage(of, { from })).isPending;
    await announce("b");
    expect(await isPending(0)).toBeUndefined();
    await announce("a");
    await print("one", 0, "first\n");
    expect(await isPending(1)).toBe(true);
    await print("one", 1, "last\n");
    await announce("a");
    expect(await isPending(2)).toBeUndefined();
    expect(await textsOf(bench, "one")).toEqual(["first\n", "last\n"]);
  });

  it.each([
    ["earlier", -MINUTE, undefined],
    ["repeated", MINUTE, true],
  ])(
    "of a repeated step that the %s run announced, with a skew of %i ms, has isPending %s",
    async (run, skewMs, isPending) => {
      const { bench } = await printing();
      const [of, node] = [runOf("one"), "a"];
      const now = () => bench.clock.now() + skewMs;
      const print = (text: string) =>
        bench.mesh.sendOutput({ node, pieces: [{ of, number: 0, at: now(), text }] });
      const announce = () => {
        const record = { outcome: "succeeded", runId: of, finishedAt: now(), exitCode: 0 } as const;
        const step = { kind: "runOnce", id: "end", module: "m", container: "one", record } as const;
        const reports = [{ ...step, at: now() }];
        return bench.mesh.report({ node, reports, pendingOutput: [{ of, number: 1 }] });
      };
      await print("earlier\n");
      if (run === "earlier") await announce();
      await bench.advance(1000);
      if (run === "repeated") await announce();
      await print("repeated\n");
      expect(await textsOf(bench, "one")).toEqual(["repeated\n"]);
      expect((await bench.mesh.outputPage(of, { from: 1 })).isPending).toBe(isPending);
    },
  );

  it.each([
    ["announces it", true, []],
    ["is too old to announce it", false, ["last\n"]],
  ])("is whole if it follows the result of an agent that %s", async (_, announces, meanwhile) => {
    const { mesh, host, settle, clock } = await withHost();
    await mesh.createJob("default", { kind: "Job", name: "late", image: IMAGE });
    await settle();
    const [of, at] = [await onlyTask(host), clock.now()];
    const report = { status: "stopped", exitCode: 0 } as const;
    const end = () =>
      mesh.report({
        node: "a",
        reports: [{ kind: "task", id: "end", at, taskId: of, report, output: "last\n" }],
        ...(announces && { pendingOutput: [{ of, number: 1 }] }),
      });
    const texts = async () => (await mesh.output(of)).map(({ text }) => text);
    await end();
    expect(await texts()).toEqual(meanwhile);
    expect(await mesh.tasks("default")).toMatchObject([{ output: "last\n" }]);
    const pieces = ["first\n", "last\n"].map((text, number) => ({ of, number, at, text }));
    await mesh.sendOutput({ node: "a", pieces: [...pieces, ...pieces] });
    await end();
    expect(await texts()).toEqual(["first\n", "last\n"]);
  });

  it("keeps its start and its end in the dashboard if it has over 1000 pieces", async () => {
    const { bench } = await printing({});
    const [of, at] = [runOf("one"), bench.clock.now()];
    for (let first = 0; first < 1200; first += 100) {
      const numbers = Array.from({ length: 100 }, (_, index) => first + index);
      const cutAt = (number: number) => (number === 600 || number === 700 ? { cut: 7 } : {});
      const pieces = numbers.map((number) => ({ of, number, at, text: "ab", ...cutAt(number) }));
      await bench.mesh.sendOutput({ node: "a", pieces });
    }
    const shown = await readShownOutput(bench.fleet, of, 1000);
    expect([shown.length, shown[499], shown[500], shown[999]]).toEqual([
      1000,
      { number: 499, at, text: "ab" },
      { number: 700, at, text: "ab", cut: 200 * 2 + 14 },
      { number: 1199, at, text: "ab" },
    ]);
  });

  it.each([
    [10, "00 11 22 33 44"],
    [9, "00 11 <2>33 44"],
    [1, "00 <6>44"],
  ])("is shown within %i characters as %s", async (maxCharacters, expected) => {
    const { bench } = await printing({});
    const [of, at] = [runOf("one"), bench.clock.now()];
    const pieces = [0, 1, 2, 3, 4].map((number) => ({
      of,
      number,
      at,
      text: `${number}${number}`,
    }));
    await bench.mesh.sendOutput({ node: "a", pieces });
    const shown = await readShownOutput(bench.fleet, of, 1000, { maxCharacters });
    expect(shown.map(({ cut, text }) => (cut ? `<${cut}>${text}` : text)).join(" ")).toBe(expected);
  });

  it("is waited for", async () => {
    const { bench, print } = await printing();
    const waiting = bench.mesh.output(runOf("one"), { waitSeconds: 20 });
    await print("one", 0, "at last");
    expect((await waiting).map(({ text }) => text)).toEqual(["at last"]);
  });

  it("of a run that prints too much, the beginning and the end stay, and what went is counted", async () => {
    const { bench, print } = await printing();
    let printed = 0;
    for (let i = 0; i < 100; i += 1) {
      const text = `${i} ${"x".repeat(i % 7 === 0 ? 3_000 : 100)}\n`;
      printed += text.length;
      await print("one", i, text);
    }
    const pieces = await bench.mesh.output(runOf("one"));
    const kept = pieces.reduce((sum, { text }) => sum + text.length, 0);
    const cut = pieces.reduce((sum, piece) => sum + (piece.cut ?? 0), 0);
    expect(kept + cut).toBe(printed);
    expect(kept).toBeLessThanOrEqual(limits.ofRun);
    expect(kept).toBeGreaterThan(limits.ofRun / 4);
    expect(pieces.filter((piece) => piece.cut !== undefined)).toHaveLength(1);
    expect([pieces[0]?.number, pieces.at(-1)?.number]).toEqual([0, 99]);
  });

  it("goes after a week, and earlier where there is too much: the oldest run first", async () => {
    const { bench, print } = await printing();
    for (let i = 0; i < 15; i += 1) {
      await print(`run-${i}`, 0, "x".repeat(9_000));
      await bench.advance(MINUTE);
    }
    const prune = pruner(bench.fleet);
    await prune();
    const left = [];
    for (let i = 0; i < 15; i += 1) left.push((await textsOf(bench, `run-${i}`)).length);
    expect(left.join("")).toBe("000001111111111");
    await bench.advance(8 * DAY);
    await prune();
    expect(await textsOf(bench, "run-14")).toEqual([]);
  });

  it("that has expired counts as cut for as long as its Job is stored", async () => {
    const bench = await withHost();
    const { mesh, host, clock } = bench;
    await mesh.applyJob("default", { kind: "Job", name: "x", image: IMAGE });
    await bench.settle();
    const taskId = await onlyTask(host);
    await host.report(taskId, { status: "stopped", exitCode: 0 }, "twelve chars");
    const aWeekLater = async () => {
      clock.pass(8 * DAY);
      await pruner(bench.fleet)();
      return mesh.output(taskId);
    };
    for (const _ of [1, 2]) expect(await aWeekLater()).toMatchObject([{ text: "", cut: 12 }]);
    await mesh.deleteJob("default", "x");
    expect(await aWeekLater()).toEqual([]);
  });

  it("is taken from the node that has the run, and from no other (S5)", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    const other = hostOf(bench, "b");
    await other.join();
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    await bench.settle();
    const taskId = await onlyTask(host);
    const runs = [taskId, "a.m.c-202610131200"];
    const send = (node: string) => {
      const pieces = runs.map((of) => ({ of, number: 0, at: 0, text: `of ${node}` }));
      return mesh.sendOutput({ node, pieces });
    };
    await send("b");
    await other.report(taskId, { status: "running" }, "of b");
    await send("a");
    for (const run of runs) {
      expect((await mesh.output(run)).map(({ text }) => text)).toEqual(["of a"]);
    }
  });

  it("has numbers that both databases can hold", async () => {
    const { bench, print } = await printing();
    await print("one", 2 ** 31 - 1, "last", Number.MAX_SAFE_INTEGER);
    expect(await textsOf(bench, "one")).toEqual(["last"]);
    expect((await refusalOf(print("one", 2 ** 31, "after"))).status).toBe(400);
  });
});

it("the end of an attempt can be waited for", async () => {
  const { mesh, host, settle } = await withHost();
  await mesh.createJob("default", { kind: "Job", name: "report", image: IMAGE, backoffLimit: 1 });
  await settle();
  const asked = { endOf: 1, waitSeconds: 20 };
  let isResolved = false;
  const waiting = mesh.job("default", "report", asked).finally(() => (isResolved = true));
  const taskId = await onlyTask(host);
  await host.report(taskId, { status: "running" });
  expect(isResolved).toBe(false);
  await host.report(taskId, { status: "stopped", exitCode: 3 });
  expect((await waiting).state.tasks.map(({ exitCode }) => exitCode)).toEqual([3, undefined]);
  // Also of one that was cancelled, and stops later.
  await settle();
  const second = await onlyTask(host);
  await host.report(second, { status: "running" });
  await mesh.cancelJob("default", "report");
  const stopping = mesh.job("default", "report", { endOf: 2, waitSeconds: 20 });
  await host.report(second, { status: "stopped", exitCode: 143 });
  await host.report(second, { status: "stopped", exitCode: 143 });
  expect((await stopping).state.tasks[1]?.actualStatus).toBe("stopped");
  const events = await mesh.events({ after: 0 });
  const last = events.filter(({ type }) => type === "attempt.stopped");
  expect(last.map(({ message }) => message)).toEqual(["Job default/report has stopped on node a"]);
});
