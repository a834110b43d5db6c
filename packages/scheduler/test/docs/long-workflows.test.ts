import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobHandlers } from "../../src/index.ts";
import { memoryStore } from "../../src/testing.ts";
import { examplesOf, temporaryFolder, typeErrors } from "../support/examples.ts";

const [example = ""] = examplesOf("docs/library/long-workflows.md");

/** The model asks for the tools that its prompt lists. Those that end in `!` need an approval. */
const SERVICES = `
  interface Tool { name: string; needsApproval: boolean }
  export const calls: string[] = [];
  export async function askModel(history: string[], _: AbortSignal): Promise<{ text: string; tool?: Tool }> {
    const name = history[0]?.split(" ")[history.length - 1];
    if (name === undefined) return { text: history.slice(1).join(", ") };
    return { text: "", tool: { name, needsApproval: name.endsWith("!") } };
  }
  export const requestApproval = async (_: Tool, { key }: { id: string; key: string }) =>
    void calls.push("request " + key);
  export async function runTool({ name }: Tool, key: string): Promise<string> {
    calls.push(name + " " + key.slice(36));
    return name + " ran";
  }
  export const audit = async ({ name }: Tool) => void calls.push("audit " + name);
`;

function writeExample() {
  const folder = temporaryFolder();
  const sources = { services: SERVICES, next: example, old: example.replace(/^.*"audit".*$/m, "") };
  for (const [name, code] of Object.entries(sources))
    writeFileSync(join(folder, `${name}.ts`), code);
  return (name: keyof typeof sources) => join(folder, `${name}.ts`);
}

async function setUp() {
  const pathOf = writeExample();
  const clock = { now: 0 };
  const store = memoryStore(() => clock.now);
  const deploy = async (version: "old" | "next") => {
    const { work } = (await import(/* @vite-ignore */ pathOf(version))) as { work: JobHandlers };
    const scheduler = createScheduler({ store, work, onEvent() {} });
    onTestFinished(() => scheduler.stop());
    return scheduler;
  };
  const { calls } = await import(/* @vite-ignore */ pathOf("services"));
  return { clock, deploy, calls };
}

it("the agent loop compiles", { timeout: 120_000 }, () => {
  expect(typeErrors([writeExample()("next")])).toEqual([]);
});

it("the agent loop survives a late approval and a deploy", async () => {
  const { clock, deploy, calls } = await setUp();
  const old = await deploy("old");
  const { id } = await old.enqueue({ work: "agent", input: "read mail! delete! list", group: "a" });
  await old.runDue();
  clock.now += 86_400_000;
  await old.runDue();
  expect(await old.send(id, "approval", true, { key: "1" })).toMatchObject({ isLate: true });
  await old.runDue();
  expect(calls).toEqual(["read :tool:0", "request 1", "request 2"]);
  const next = await deploy("next");
  await next.send(id, "approval", true, { key: "2" });
  await next.runDue();
  expect(calls.slice(3)).toEqual([
    "delete! :tool:2",
    "audit delete!",
    "list :tool:3",
    "audit list",
  ]);
  expect((await next.job(id, { steps: false }))?.result).toBe(
    "read ran, mail! was not approved, delete! ran, list ran",
  );
});

it("the agent loop limits each tenant's calls of the model", async () => {
  const { clock, deploy } = await setUp();
  const scheduler = await deploy("next");
  const input = "read ".repeat(15).trim();
  await scheduler.enqueue({ work: "agent", id: "busy", input, group: "a" });
  await scheduler.runDue();
  await scheduler.enqueue({ work: "agent", id: "other", input: "read", group: "b" });
  await scheduler.runDue();
  const statuses = async () =>
    [await scheduler.job("busy"), await scheduler.job("other")].map((job) => job?.status);
  expect(await statuses()).toEqual(["pending", "succeeded"]);
  clock.now += 120_000;
  await scheduler.runDue();
  expect(await statuses()).toEqual(["succeeded", "succeeded"]);
});
