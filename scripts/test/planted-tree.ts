import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { onTestFinished } from "vitest";

export const root = join(fileURLToPath(import.meta.url), "../../..");

/** A checkout in a temporary folder that holds just these files, removed after the test. */
export function plant(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), "mesh-planted-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(folder, dirname(path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

/** As `plant`, with the root's tool configuration and installed tools beside the files. */
export function plantWithTools(files: Readonly<Record<string, string>>): string {
  const folder = plant(files);
  const configuration = [
    "packages/config/tsconfig.base.json",
    "packages/config/tsconfig.package.json",
    "packages/config/tsconfig.pure.json",
    ".dependency-cruiser.cjs",
    "scripts/checks/running-packages.json",
  ];
  for (const name of configuration) {
    mkdirSync(join(folder, dirname(name)), { recursive: true });
    copyFileSync(join(root, name), join(folder, name));
  }
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"), "junction");
  return folder;
}
