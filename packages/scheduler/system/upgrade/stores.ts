import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Scheduler } from "@mesh/scheduler";
import { onTestFinished } from "vitest";
import { postgresFixture } from "../postgres-fixture.ts";
import type { Release } from "./releases.ts";

/** A new store of this kind, and a function that connects a scheduler of any release to it. */
export function sharedStore(kind: string) {
  const storeOf = storesOf(kind);
  return (release: Release, work: object): Scheduler => {
    const options = { store: storeOf(release), work, onEvent() {} };
    const scheduler: Scheduler = release.createScheduler(options as never);
    onTestFinished(() => scheduler.stop());
    return scheduler;
  };
}

function storesOf(kind: string) {
  if (kind === "PostgreSQL") {
    const { schema, newPool } = postgresFixture();
    return (release: Release) => release.postgresStore(newPool({ max: 4 }), { schema });
  }
  const folder = mkdtempSync(join(tmpdir(), "mesh-upgrade-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return (release: Release) => release.sqliteStore(join(folder, "jobs.db"));
}
