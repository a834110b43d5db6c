import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, it, onTestFinished } from "vitest";
import { applySchedule } from "../../src/schedules/edit.ts";
import { decideDue } from "../../src/schedules/tick.ts";
import { passOnce, virtualWorker } from "../../src/service/run-once.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";

const START = Date.parse("2026-10-13T00:00:30Z");
const minutely = (i: number) => ({
  name: `minutely-${i}`,
  schedule: "* * * * *",
  jobTemplate: { work: "report", backoffLimit: 3 },
});

function bytesOf(file: string): number {
  const database = new DatabaseSync(file);
  const [row] = database
    .prepare("select page_count * page_size as bytes from pragma_page_count(), pragma_page_size()")
    .all() as { bytes: number }[];
  database.close();
  return row?.bytes ?? Number.NaN;
}

it("a normal run takes at most 1500 bytes, including its ledger row and evidence (S2a)", async () => {
  const folder = mkdtempSync(join(tmpdir(), "mesh-size-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "jobs.db");
  let now = START;
  let runs = 0;
  const store = sqliteStore(file, { now: () => now });
  await store.open();
  const emptyBytes = bytesOf(file);
  const runtime = runtimeOf({ store });
  for (let i = 0; i < 20; i += 1) await applySchedule(runtime, minutely(i), "default");
  const worker = virtualWorker(runtime, new Map([["report", () => (runs += 1)]]));
  for (let next: number | undefined = now; next !== undefined && next <= START + 3_600_000;) {
    now = Math.max(now, next);
    next = await passOnce(runtime, worker);
  }
  await store.close();
  expect(runs).toBe(20 * 60);
  expect((bytesOf(file) - emptyBytes) / runs).toBeLessThan(1500);
});

it("after an outage a pass creates some runs, not all, so that others get their turn", async () => {
  let now = START;
  const store = memoryStore(() => now);
  await store.open();
  const runtime = runtimeOf({ store });
  for (let i = 0; i < 20; i += 1) await applySchedule(runtime, minutely(i), "default");
  now += 86_400_000;
  await decideDue(runtime);
  const runs = await store.listRuns({ outcome: "create", limit: 10_000 });
  expect(runs).toHaveLength(100);
});
