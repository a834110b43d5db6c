import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { protectDataDir } from "../../src/agent/data-dir.ts";
import { sqliteJournal } from "../../src/journal/sqlite.ts";
import { silentLog as log } from "../../src/runtime/log.ts";

const FILES = ["journal.sqlite", "journal.sqlite-wal", "journal.sqlite-room", "engine.json"];
const DUMP = "volumes/default/dumps/shop.sql";

/** A folder with these files, all of it open to everybody, and a function that gives modes. */
function openFolder(files: readonly string[]) {
  const previous = process.umask(0o022);
  onTestFinished(() => void process.umask(previous));
  const folder = mkdtempSync(join(tmpdir(), "mesh-data-dir-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  chmodSync(folder, 0o755);
  for (const file of files) {
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), "");
  }
  const modes = (...names: string[]) =>
    names.map((name) => (statSync(join(folder, name)).mode & 0o777).toString(8)).join(" ");
  return { folder, modes };
}

it("a new journal and its log are private from the start", () => {
  const { folder, modes } = openFolder([]);
  const journal = sqliteJournal(join(folder, "journal.sqlite"));
  expect(modes("journal.sqlite", "journal.sqlite-wal")).toBe("600 600");
  journal.close();
  expect(modes("journal.sqlite-room")).toBe("600");
});

it("a data directory that was open becomes private", () => {
  const files = [...FILES, "step-secrets.json", "web-1.token"];
  const { folder, modes } = openFolder([...files, DUMP, "raw-exec/a/output", "accounts/a"]);
  protectDataDir(folder, { hasOtherUsers: false, log });
  expect(modes(...files)).toBe("600 600 600 600 600 600");
  expect(modes(".", "volumes", "raw-exec", "accounts")).toBe("711 700 700 700");
});

it("tasks of other users can pass to their folders, also after a change of engine", () => {
  const { folder, modes } = openFolder([DUMP, "raw-exec/a/output", "secrets/a/b"]);
  protectDataDir(folder, { hasOtherUsers: false, log });
  protectDataDir(folder, { hasOtherUsers: true, log });
  expect(modes(".", "volumes", "raw-exec", "secrets")).toBe("711 711 711 711");
  expect(modes(dirname(DUMP), DUMP)).toBe("700 644");
});

it("a shared directory keeps its mode, and so does what is not the agent's", () => {
  const { folder, modes } = openFolder(["journal.sqlite", "shop/index.html", "notes.txt"]);
  protectDataDir(folder, { hasOtherUsers: false, log });
  expect(modes(".", "shop", "notes.txt", "journal.sqlite")).toBe("755 755 644 600");
});
