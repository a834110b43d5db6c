import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { onTestFinished, vi } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { realTimers } from "../../src/model/real-timers.ts";
import type { Store } from "../../src/stores/store.ts";

export function newFile(): string {
  const folder = mkdtempSync(join(tmpdir(), "mesh-sqlite-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return join(folder, "jobs.db");
}

/**
 * Another path to the file, through a link. On Windows it is a junction to the folder: a link to a
 * file needs a privilege there, and SQLite would give it a write-ahead log of its own.
 */
export function linkTo(file: string): string {
  const link = `${newFile()}-link`;
  if (process.platform === "win32") {
    symlinkSync(dirname(file), link, "junction");
    return join(link, basename(file));
  }
  symlinkSync(file, link);
  return link;
}

/** A scheduler with the handler `a`, and the codes of the warnings that it has raised. */
export function schedulerOn(store: Store, a: () => unknown = () => undefined) {
  const warnings: unknown[] = [];
  const scheduler = createScheduler({
    store,
    work: { a },
    onEvent: (event) => void (event.type === "store.warning" && warnings.push(event.code)),
  });
  onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
  const enqueue = (id: string, transaction?: unknown) =>
    scheduler.enqueue({ work: "a", id }, { transaction });
  /** Enqueues in a transaction of its own on this connection. */
  const commit = (id: string, own: { exec(sql: string): void }) => {
    own.exec("begin");
    return enqueue(id, own).finally(() => own.exec("commit"));
  };
  return { scheduler, warnings, enqueue, commit };
}

export function connectionTo(file: string, options = {}) {
  const own = new DatabaseSync(file, options);
  onTestFinished(() => void (own.isOpen && own.close()));
  return own;
}

/** The first column of a statement that another process runs before it closes the file. */
export function inOtherProcess(
  file: string,
  sql = "select id from mesh_jobs order by id",
): unknown {
  const program = `const own = new (require("node:sqlite").DatabaseSync)(process.argv[1]);
    const rows = own.prepare(process.argv[2]).all();
    console.log(JSON.stringify(rows.map((row) => Object.values(row)[0])));
    own.close();`;
  const options = { cwd: import.meta.dirname, encoding: "utf8", stdio: "pipe" } as const;
  return JSON.parse(execFileSync(process.execPath, ["-e", program, file, sql], options));
}

/** Calls `action` when a store first yields to the event loop because the file is locked. */
export function onLockWait(action: () => void): void {
  const { setTimeout } = realTimers;
  const spy = vi.spyOn(realTimers, "setTimeout").mockImplementationOnce((...given) => {
    action();
    return setTimeout(...given);
  });
  onTestFinished(() => spy.mockRestore());
}
