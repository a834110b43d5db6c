// Compiles mesh-init.c for each 64-bit Linux that Node.js runs on, and writes the programs to a
// source file, so that building Mesh needs no C compiler. With --check, it compares them instead.

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const SOURCE = fileURLToPath(new URL("mesh-init.c", import.meta.url));
const OUTPUT = fileURLToPath(new URL("../src/engine/docker/init-builds.json", import.meta.url));
const FLAGS = ["-Os", "-s", "-static", "-Wall", "-Wextra", "-Werror"];

/** Zig's name for each value of `process.arch`. */
const TARGETS = {
  arm64: "aarch64",
  loong64: "loongarch64",
  ppc64: "powerpc64le",
  riscv64: "riscv64",
  s390x: "s390x",
  x64: "x86_64",
};

const { values } = parseArgs({ options: { check: { type: "boolean" } } });
const builds = {
  sourceSha256: createHash("sha256").update(readFileSync(SOURCE)).digest("hex"),
  programs: Object.fromEntries(
    Object.entries(TARGETS).map(([arch, target]) => [arch, compile(target).toString("base64")]),
  ),
};
const text = `${JSON.stringify(builds, undefined, 2)}\n`;
if (!values.check) {
  writeFileSync(OUTPUT, text);
} else if (text !== readFileSync(OUTPUT, "utf8")) {
  console.error(`${OUTPUT} is not what ${SOURCE} compiles to`);
  console.error("help: run `npm run build:init -w @mesh/host`, and commit the result");
  process.exitCode = 1;
}

function compile(target: string): Buffer {
  const folder = mkdtempSync(join(tmpdir(), "mesh-init-"));
  const program = join(folder, "mesh-init");
  try {
    const args = ["cc", "-target", `${target}-linux-musl`, ...FLAGS, SOURCE, "-o", program];
    execFileSync(process.env.MESH_ZIG ?? "zig", args, { stdio: "inherit" });
    return readFileSync(program);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
