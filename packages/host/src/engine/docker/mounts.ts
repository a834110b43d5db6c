import { existsSync, readFileSync } from "node:fs";
import type Dockerode from "dockerode";
import type { Mount } from "../engine.ts";

// Under SELinux, a container can open only files that are labelled for containers. The engine adds
// that label to the agent's own files; other services may depend on the label of an offered folder.

/** Whether SELinux is enforced. An agent in a container may have files that the engine lacks. */
export function hostNeedsLabels(): boolean {
  try {
    const isEnforcing = readFileSync("/sys/fs/selinux/enforce", "utf8").startsWith("1");
    return isEnforcing && !["/.dockerenv", "/run/.containerenv"].some(existsSync);
  } catch {
    return false;
  }
}

/**
 * The engine's options for these mounts. Only `Binds` can ask for a label. It is used only then,
 * because it creates a missing source and cannot hold a path with a colon.
 */
export function mountOptions(
  mounts: readonly Mount[],
  usesSelinux: boolean,
): Pick<Dockerode.HostConfig, "Binds" | "Mounts"> {
  const needsLabel = ({ isManaged = false, source, target }: Mount): boolean =>
    usesSelinux && isManaged && !`${source}${target}`.includes(":");
  const Binds = mounts.filter(needsLabel).map(labelledBind);
  const Mounts = mounts.filter((mount) => !needsLabel(mount)).map(plainMount);
  return Binds.length === 0 ? { Mounts } : { Binds, Mounts };
}

/** `z` is the shared label: several containers can use one claim or account file at once. */
function labelledBind({ source, target, readOnly }: Mount): string {
  return `${source}:${target}:${readOnly ? "ro" : "rw"},z`;
}

function plainMount({ source, target, readOnly }: Mount): Dockerode.MountSettings {
  return { Type: "bind", Source: source, Target: target, ReadOnly: readOnly };
}
