import { createHash } from "node:crypto";
import { join } from "node:path";
import { type ModuleManifest, renderDeclaration } from "@mesh/declaration";
import { describe, expect, it } from "vitest";
import { holdRestoredNodes } from "../../src/nodes/hold.ts";
import { findProblems } from "../../src/problems/list.ts";
import {
  type Bench,
  IMAGE,
  refusalOf,
  startBench,
  temporaryFolder,
  untilWaiting,
  withHost,
} from "../support/harness.ts";

/** `shop@2` is the second version of module `shop`. */
function manifest(text: string): ModuleManifest {
  const [module = "", version = ""] = text.split("@");
  const step = { type: "container", name: "step", image: IMAGE, "run-once": true } as const;
  return { kind: "Module", module, version: 1, resources: [{ ...step, command: [version] }] };
}

const render = (texts: readonly string[]) =>
  renderDeclaration(texts.map(manifest), { node: "a", generation: 0 }).modules;

/** The poll of an agent with these modules, or one that does not report them. */
function pollOf(generation: number, texts?: readonly string[]) {
  const modules = render(texts ?? []).map(({ module, resources }) => {
    const hashes = resources.map(({ hash }) => hash).join();
    return { module, hash: createHash("sha256").update(hashes).digest("hex") };
  });
  return { node: "a", generation, ...(texts && { modules }) };
}

/** A database that was restored with `shop@1` and `blog@1` on node `a`, at generation 3. */
async function restored(options: { readonly file?: string } = {}): Promise<Bench> {
  const bench = await withHost(options);
  await operate(bench, ["apply shop@1", "assign shop", "apply blog@1", "assign blog"]);
  await holdRestoredNodes(bench.fleet);
  return bench;
}

async function operate({ mesh }: Bench, commands: readonly string[]): Promise<void> {
  for (const [verb, name = ""] of commands.map((command) => command.split(" "))) {
    if (verb === "apply") await mesh.applyModule(manifest(name));
    else if (verb === "assign") await mesh.assignModule(name, "a");
    else if (verb === "unassign") await mesh.unassignModule(name, "a");
    else await mesh.deleteModule(name);
  }
}

const problemsOf = async ({ fleet }: Bench): Promise<string[]> =>
  (await findProblems(fleet)).map(({ notice }) => notice?.message ?? "");

describe.each(["before", "after"])("the operator acts %s the agent reconnects", (when) => {
  // What the node has, the commands that leave it held, the advice, the last command, the result.
  it.each([
    ["shop@2 blog@1", ["apply shop@1"], "version of shop", "apply shop@2", "shop@2 blog@1"],
    ["shop@2 blog@1", ["assign blog"], "version of shop", "apply shop@3", "shop@3 blog@1"],
    [
      "shop@2 blog@1",
      ["apply blog@2", "assign shop"],
      "version of shop",
      "apply shop@2",
      "shop@2 blog@2",
    ],
    ["shop@2 blog@2", ["apply shop@2"], "version of blog", "delete blog", "shop@2"],
    ["shop@1", ["apply blog@2"], "mesh unassign blog --node a", "unassign blog", "shop@1"],
    [
      "shop@1 blog@1 wiki@1",
      ["apply wiki@1", "apply shop@2", "apply shop@3"],
      "mesh assign wiki --node a",
      "assign wiki",
      "shop@3 blog@1 wiki@1",
    ],
  ])("a node with %s is held after %j", async (has, commands, advice, last, result) => {
    const bench = await restored();
    const poll = async () => (await bench.mesh.poll(pollOf(4, has.split(" ")))).declaration;
    if (when === "after") expect(await poll()).toBeUndefined();
    await operate(bench, commands);
    expect(await poll()).toBeUndefined();
    expect(await problemsOf(bench)).toEqual([expect.stringContaining(advice)]);
    await operate(bench, [last]);
    expect(await problemsOf(bench)).toEqual([]);
    const declaration = await poll();
    expect(declaration?.modules).toEqual(render(result.split(" ")));
    expect(declaration?.generation).toBeGreaterThan(4);
  });
});

it("a held node lists the modules that differ, until each is resolved", async () => {
  const bench = await restored();
  const differing = async () => (await bench.mesh.nodes())[0]?.differingModules;
  expect(await differing()).toBeUndefined();
  await bench.mesh.poll(pollOf(4, ["shop@2", "wiki@1"]));
  expect(await differing()).toEqual([
    { module: "blog", kind: "onlyOnServer" },
    { module: "shop", kind: "version" },
    { module: "wiki", kind: "onlyOnNode" },
  ]);
  await operate(bench, ["apply shop@2", "unassign blog"]);
  expect(await differing()).toEqual([{ module: "wiki", kind: "onlyOnNode" }]);
  await operate(bench, ["apply wiki@1", "assign wiki"]);
  expect(await differing()).toBeUndefined();
});

it("a node with unknown modules is held across a restart, runs Jobs, and is released by a sync", async () => {
  const file = join(temporaryFolder(), "mesh.db");
  const first = await restored({ file });
  await operate(first, ["apply shop@2", "apply shop@3", "assign shop", "assign blog"]);
  expect((await refusalOf(first.mesh.syncNode("a"))).error.code).toBe("node.not-connected");
  // The second server shares the database, and has nothing in memory.
  if (!process.env.MESH_TEST_POSTGRES_URL) await first.stop();
  const bench = await startBench({ file });
  await bench.mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
  const { declaration, tasks } = await bench.mesh.poll(pollOf(4));
  expect([declaration, tasks.length]).toEqual([undefined, 1]);
  expect(await problemsOf(bench)).toEqual([expect.stringContaining("mesh node sync a")]);
  expect((await bench.mesh.node("a")).ahead).toBe(true);
  const waiting = bench.mesh.poll({ ...pollOf(4), isCurrent: true });
  await untilWaiting(bench.fleet);
  await bench.mesh.syncNode("a");
  expect((await waiting).declaration?.modules).toEqual(render(["shop@3", "blog@1"]));
  expect(await problemsOf(bench)).toEqual([]);
});

it.each([
  ["was not changed since the backup", pollOf(3)],
  ["was changed and changed back", pollOf(5, ["shop@1", "blog@1"])],
  ["was reinstalled", pollOf(0, [])],
])("a node that %s has no problem, and gets later changes", async (_, poll) => {
  const bench = await restored();
  await bench.mesh.poll(poll);
  expect(await problemsOf(bench)).toEqual([]);
  await operate(bench, ["unassign blog"]);
  expect((await bench.mesh.poll(poll)).declaration?.modules).toEqual(render(["shop@1"]));
});

it("a node keeps its modules on a server that has never known it", async () => {
  const bench = await withHost();
  const poll = async () => (await bench.mesh.poll(pollOf(2, ["shop@1"]))).declaration;
  expect(await poll()).toBeUndefined();
  await operate(bench, ["apply shop@1", "assign shop"]);
  expect((await poll())?.modules).toEqual(render(["shop@1"]));
});
