import { chmodSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { restoreState, startServer } from "../../src/index.ts";
import { fixture, unpackServer } from "../fixtures/unpack.ts";
import { temporaryFolder } from "../support/harness.ts";

beforeEach(() => {
  const previous = process.umask(0o022);
  return () => void process.umask(previous);
});

/** The data of a release, as a copy by hand leaves it. */
function openFolder(release: Parameters<typeof unpackServer>[0]): string {
  const dataDir = unpackServer(release, temporaryFolder());
  chmodSync(dataDir, 0o755);
  for (const name of readdirSync(dataDir)) chmodSync(join(dataDir, name), 0o644);
  return dataDir;
}

/** The folder and those of its files that have content and that other users have access to. */
function openToOthers(dataDir: string): string[] {
  return [".", ...readdirSync(dataDir)].filter((name) => {
    const { mode, size } = statSync(join(dataDir, name));
    return (mode & 0o077) !== 0 && size > 0 && name !== "README.txt";
  });
}

async function serve(dataDir: string): Promise<void> {
  const server = await startServer({ dataDir, port: 0, dev: true, log: "silent" });
  onTestFinished(server.stop);
}

it.each(["938587e", "5172e100"] as const)(
  "a start makes the data of %s private",
  async (release) => {
    const dataDir = openFolder(release);
    await serve(dataDir);
    expect(readdirSync(dataDir)).toContain("mesh.db-wal");
    expect(openToOthers(dataDir)).toEqual([]);
  },
);

it("a shared folder keeps its mode, and so does what is not the server's", async () => {
  const dataDir = openFolder("5172e100");
  writeFileSync(join(dataDir, "notes.txt"), "mine");
  await serve(dataDir);
  expect(openToOthers(dataDir)).toEqual([".", "notes.txt"]);
});

it("a restore leaves no file open to others, not even for a moment", async () => {
  const dataDir = openFolder("5172e100");
  const backup = join(dataDir, "backup.db");
  writeFileSync(backup, fixture("5172e100", "backup.db"));
  const seen = new Set<string>();
  const now = (): number => {
    for (const name of openToOthers(dataDir)) seen.add(name);
    return Date.now();
  };
  await restoreState({ dataDir, now }, { backup });
  now();
  expect([...seen]).toEqual([".", "backup.db"]);
});
