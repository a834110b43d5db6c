import type { Path } from "@mesh/input";
import type { Reporter } from "./reporter.ts";

/** A mount in a container. If several mounts use the same volume, only the first one has it. */
export interface Storage {
  readonly volume?: object;
  readonly mount: { readonly name: string; readonly mountPath: string; readonly readOnly: boolean };
}

/** Checks the mount paths of a container. Kubernetes allows no colon in them, and no path twice. */
export function checkMounts(reporter: Reporter, path: Path, storage: readonly Storage[]): void {
  const seen = new Set<string>();
  for (const { mountPath } of storage.map(({ mount }) => mount)) {
    if (mountPath.includes(":") || seen.has(mountPath)) {
      reporter.fail("kubernetes.volume", path, {
        message: seen.has(mountPath)
          ? "two volumes or files would have the same path in the container"
          : "a path in a container cannot have a colon in Kubernetes",
        found: JSON.stringify(mountPath),
        help: "use another target",
      });
    }
    seen.add(mountPath);
  }
}

/** Notes that a claim and its data are not exported. A pod does not start without its claim. */
export function noteClaim(reporter: Reporter, path: Path, claim: string): void {
  reporter.warn("kubernetes.claim", path, {
    message: `a PersistentVolumeClaim ${claim} must exist in the namespace`,
    help: "create it, and copy the data from the node into it, before you apply the export",
  });
}
