// A user's program: it prints "ok" after running a schedule's Job on SQLite.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { nextOccurrence, parseCron } from "@mesh/cron";
import { parseManifestYaml } from "@mesh/declaration/yaml";
import { createScheduler } from "@mesh/scheduler";
import { sqliteStore } from "@mesh/scheduler/sqlite";

async function consume(): Promise<void> {
  const after = new Date("2026-10-13T00:00Z");
  const next = nextOccurrence(parseCron("0 9 * * *"), after, { timeZone: "Europe/Belgrade" });
  assert.equal(next?.toISOString(), "2026-10-13T07:00:00.000Z");
  assert.equal(parseManifestYaml("name: hello\nimage: busybox:1.36").manifest?.kind, "Job");

  const { promise: received, resolve: receive } = Promise.withResolvers();
  const scheduler = createScheduler({
    store: sqliteStore(`${randomUUID()}.db`),
    authorize: () => true,
    work: { greet: async ({ input }) => receive(input) },
  });
  await scheduler.apply({
    name: "daily",
    schedule: "0 9 * * *",
    jobTemplate: { work: "greet", input: "hello" },
  });
  await scheduler.start();
  await scheduler.trigger("daily");
  assert.equal(await received, "hello");
  const dashboard = await scheduler.handler(new Request("http://localhost/"));
  assert.match(await dashboard.text(), /<title>Mesh/);
  await scheduler.stop();
  console.log("ok");
}

// CommonJS has no top-level await.
void consume();
