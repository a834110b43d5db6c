import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const program = fileURLToPath(new URL("../chaos/run.mjs", import.meta.url));
const url = process.env.MESH_TEST_POSTGRES_URL;

/** Rejects with the program's output if it exits with 1, which means that a law was broken. */
async function keepsLaws(...more: readonly string[]): Promise<void> {
  const given = [program, "--seed", "7", "--kills", "3", ...more];
  const { stdout } = await promisify(execFile)(process.execPath, given, { timeout: 220_000 }).catch(
    ({ stdout, stderr }) => Promise.reject(new Error(`${stdout}${stderr}`)),
  );
  expect(stdout).toMatch(/3 kills.*, \d+ occurrences, [1-9]\d* attempts.*every law kept/);
}

it("a SQLite file keeps every law, whichever of its four processes is killed", () =>
  keepsLaws("--store", "sqlite"));

it.skipIf(url === undefined)(
  "PostgreSQL keeps every law, whether a worker or the server is killed",
  () =>
    keepsLaws("--store", "postgres", "--url", String(url), "--crashes", "2", "--round-trip", "0"),
);

it.skipIf(url === undefined)(
  "PostgreSQL keeps every law if half of its notifications are lost",
  () => keepsLaws("--store", "postgres", "--url", String(url), "--lose", "50"),
);
