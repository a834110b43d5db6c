import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";

/** A replacement for /etc/systemd with Mesh's drop-in in these scopes. It ends with the test. */
export function systemdFolderWith(scopes: readonly string[]): string {
  const folder = mkdtempSync(join(tmpdir(), "mesh-systemd-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const scope of scopes) {
    const dropIns = join(folder, scope, "podman-restart.service.d");
    mkdirSync(dropIns, { recursive: true });
    writeFileSync(join(dropIns, "mesh.conf"), "[Service]\n");
  }
  return folder;
}
