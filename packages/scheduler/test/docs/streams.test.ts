import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { examplesOf, temporaryFolder, typeErrors } from "../support/examples.ts";

const [work = "", events = ""] = examplesOf("docs/library/streams.md");

const SOURCES = {
  work,
  events,
  model: "export declare function askModel(_: string, __: AbortSignal): AsyncIterable<string>;",
  users: "export declare function mayRead(_: unknown, job: object): Promise<boolean>;",
  scheduler: `
    import { createScheduler } from "@mesh/scheduler";
    import { sqliteStore } from "@mesh/scheduler/sqlite";
    import { work } from "./work.ts";
    export const scheduler = createScheduler({ store: sqliteStore("jobs.db"), work });`,
};

// apps/lab/system/stream-recipe.test.ts runs it.
it("the recipe for server-sent events compiles", { timeout: 120_000 }, () => {
  const folder = temporaryFolder();
  for (const [name, code] of Object.entries(SOURCES))
    writeFileSync(join(folder, `${name}.ts`), code);
  expect(typeErrors([join(folder, "events.ts")])).toEqual([]);
});
