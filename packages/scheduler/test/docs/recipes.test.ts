import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type Handlers, type Scheduler } from "../../src/index.ts";
import { memoryStore } from "../../src/testing.ts";
import { recipesOf, temporaryFolder, typeErrors } from "../support/examples.ts";
import { waitUntil } from "../support/time.ts";

const externalTasks = "External tasks";
const recipes: Readonly<Record<string, string>> = {
  ...recipesOf("docs/library/transaction-recipes.md"),
  [externalTasks]: recipesOf("docs/library/handlers.md")[externalTasks] as string,
};
const { "Transaction recipes": shared = "", ...others } = recipes;

// The system tests install the other libraries and compile their recipes.
const installed = Object.entries(others).filter(
  ([name]) => !/Prisma|postgres\.js|TypeORM|Sequelize/.test(name),
);

describe("the recipes", () => {
  it("compile unchanged", () => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, "scheduler.ts"), shared);
    const written = installed.map(([, code], i) => {
      const file = join(folder, `recipe-${i}.ts`);
      writeFileSync(file, code);
      return file;
    });
    expect(written.length).toBe(5);
    expect(typeErrors(written)).toEqual([]);
  }, 120_000);

  it("an external task is resumed by another process, and deleted on cancellation", async () => {
    const tasks = new Map<string, string>();
    const requests: string[] = [];
    const service = createServer(({ method, url = "" }, response) => {
      if (method !== "GET") requests.push(`${method} ${url}`);
      if (method === "PUT" && !tasks.has(url)) tasks.set(url, "running");
      response.end(JSON.stringify({ status: tasks.get(url) }));
    });
    await new Promise<void>((done) => service.listen(0, "127.0.0.1", done));
    onTestFinished(() => void service.close());
    process.env.BATCH_URL = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
    const file = join(temporaryFolder(), "a.ts");
    writeFileSync(file, others[externalTasks] ?? "");
    const work = (await import(/* @vite-ignore */ file)) as Handlers;
    const store = memoryStore(Date.now);
    const schedulers = [1, 2].map(() => createScheduler({ store, work }));
    const [first, second] = schedulers as [Scheduler, Scheduler];
    onTestFinished(() => second.stop());

    await first.start();
    await first.enqueue({ work: "encode", id: "film", input: {} });
    await waitUntil(() => tasks.size === 1);
    await first.stop({ drainSeconds: 0 });
    await second.start();
    await waitUntil(() => requests.length === 2);
    const [film = ""] = tasks.keys();
    tasks.set(film, "succeeded");
    await waitUntil(async () => (await second.job("film"))?.status === "succeeded");
    await second.enqueue({ work: "encode", id: "other", input: {} });
    await waitUntil(() => tasks.size === 2);
    await second.cancel("other");
    await waitUntil(() => requests.length === 4);
    const [, other] = tasks.keys();
    expect(requests).toEqual([`PUT ${film}`, `PUT ${film}`, `PUT ${other}`, `DELETE ${other}`]);
  });
});
