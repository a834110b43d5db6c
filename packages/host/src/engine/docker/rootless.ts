import { constants } from "node:fs";
import { stat } from "node:fs/promises";
import type { ContainerSpec, Mount } from "../engine.ts";
import { type Connection, statusOf, withTimeout } from "./connection.ts";
import type { DockerSpec, EngineSetup } from "./create-options.ts";

// A rootless engine maps its user to uid 0 in a container, and every other uid to a subordinate
// one. So a container can open that user's private files only as uid 0, or in Podman's `keep-id`.

/**
 * Returns a function that lets a container run as a rootless engine's user, if its mounts need
 * that. Others stay as they are: Podman may copy the image, and some programs refuse uid 0.
 */
export function rootlessMapper(
  connection: Connection,
  kind: EngineSetup["kind"],
): (spec: ContainerSpec) => Promise<DockerSpec> {
  let isRootless: boolean | undefined;
  return async (spec) => {
    const { uid, mounts } = spec;
    if (mounts.length === 0 || (await stat(connection.socketPath)).uid !== uid) return spec;
    // A user can also own the socket of an engine that runs as root.
    isRootless ??= await queryRootless(connection);
    if (!isRootless) return spec;
    if (kind === "podman") return { ...spec, keepsId: true };
    const managed = mounts.filter(({ isManaged }) => isManaged);
    const needsOwner = (await Promise.all(managed.map(isPrivate))).includes(true);
    return needsOwner ? { ...spec, uid: 0, gid: 0 } : spec;
  };
}

/** Podman has a field for it, and Docker a security option. False if a proxy refuses to tell. */
function queryRootless(connection: Connection): Promise<boolean> {
  return withTimeout(connection, connection.docker.info()).then(
    (info: { readonly Rootless?: boolean; readonly SecurityOptions?: readonly string[] | null }) =>
      info.Rootless ?? info.SecurityOptions?.includes("name=rootless") === true,
    (error: unknown) => ((statusOf(error) ?? 500) < 500 ? false : Promise.reject(error)),
  );
}

/** Whether other users lack the access that the mount asks for. */
async function isPrivate({ source, readOnly }: Mount): Promise<boolean> {
  const access = readOnly ? constants.S_IROTH : constants.S_IWOTH;
  const found = await stat(source).catch(() => undefined);
  const needed = found?.isDirectory() ? access | constants.S_IXOTH : access;
  return found !== undefined && (found.mode & needed) !== needed;
}
