import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";

export const SHIPPED_DROP_IN = new URL(
  "../../../../docs/operate/podman-restart.conf",
  import.meta.url,
);

/** A replacement for /etc/systemd with this drop-in in these scopes. It ends with the test. */
export function systemdFolderWith(scopes: readonly string[], dropIn = SHIPPED_DROP_IN): string {
  const folder = mkdtempSync(join(tmpdir(), "mesh-systemd-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const scope of scopes) {
    cpSync(dropIn, join(folder, scope, "podman-restart.service.d/mesh.conf"));
  }
  return folder;
}
