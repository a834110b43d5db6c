import { existsSync, readFileSync } from "node:fs";
import { stat } from "node:fs/promises";
import type Dockerode from "dockerode";
import type { ContainerSpec, Mount } from "../engine.ts";
import { type Connection, statusOf, withTimeout } from "./connection.ts";

// Lets a container open its mounts.
//
// Under SELinux, a container can open only files that are labelled for containers. The engine adds
// that label to the agent's own files; other services may depend on the label of an offered folder.
//
// Rootless Podman maps its user to root in a container, and every other uid to a subordinate one.
// An unprivileged container can open that user's private files only in the mode `keep-id`.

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
 * Returns a function that tells whether a container on Podman needs `keep-id`. One without mounts
 * does not, which saves the copy of its image that Podman may make for that mode.
 */
export function keepIdCheck(connection: Connection): (spec: ContainerSpec) => Promise<boolean> {
  let isRootless: boolean | undefined;
  return async ({ uid, mounts }) => {
    if (mounts.length === 0 || (await stat(connection.socketPath)).uid !== uid) return false;
    // A user can also own the socket of a Podman that runs as root, or of a proxy that refuses.
    isRootless ??= await withTimeout(connection, connection.docker.info()).then(
      (info: { readonly Rootless?: boolean }) => info.Rootless === true,
      (error: unknown) => ((statusOf(error) ?? 500) < 500 ? false : Promise.reject(error)),
    );
    return isRootless === true;
  };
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
