import { EngineError } from "../engine/errors.ts";
import { isInFolder, type ResolvedPath, resolveAsWritten } from "../runtime/paths.ts";
import type { HostOffers, OfferedFolder } from "../runtime/settings.ts";
import type { FolderProbe, Probed } from "./folder-probe.ts";

// Decides whether an offered folder can be mounted now.

/** Resolves with an offered folder's path without links, or rejects with an `EngineError`. */
export type FolderCheck = (name: string, folder: OfferedFolder) => Promise<string>;

/** Begins to probe the writable folders, which every check depends on. */
export function folderCheck(offers: HostOffers, probe: FolderProbe): FolderCheck {
  const resolvedPaths = new Map<string, string>();
  /** For each folder, the mount points that it was on when it was last usable. */
  const earlierMounts = new Map<string, readonly string[]>();
  const locate = async (path: string): Promise<Probed> => {
    const probed = await probe(path);
    if (probed.resolved !== undefined) resolvedPaths.set(path, probed.resolved.path);
    return probed;
  };
  const writable = [...offers.folders.values()].flatMap((one) => (one.writable ? one.path : []));
  // Only the first probe of the others is awaited, so a hung one delays no later Job.
  const located = Promise.all(writable.map(locate));
  return async (name, folder) => {
    const { path } = folder;
    const [{ resolved = resolveAsWritten(path), mounts, problem }] = await Promise.all([
      locate(path),
      located,
    ]);
    const others = writable.map((one) => resolvedPaths.get(one) ?? resolveAsWritten(one).path);
    const unsafe = unsafeOffer(offers, { ...folder, resolved }, others);
    const reason =
      (unsafe && `${unsafe.problem}; ${unsafe.help}`) ??
      (mounts && missingMount(resolved, mounts, earlierMounts.get(path) ?? [])) ??
      problem;
    if (reason !== undefined) {
      // The node has offered it, so the Job is not to blame, and another node may have it.
      const message = `folder ${name} at ${path} cannot be mounted: ${reason}`;
      throw new EngineError("unavailable", message);
    }
    earlierMounts.set(path, mounts?.mounted.filter((one) => isInFolder(resolved.path, one)) ?? []);
    return resolved.path;
  };
}

/** Why a Job could get more than the folder, given the paths of the writable offers. */
export function unsafeOffer(
  { ownFolders, socketPath }: HostOffers,
  { resolved, writable }: OfferedFolder & { readonly resolved: ResolvedPath },
  writableOffers: readonly string[],
): { readonly problem: string; readonly help: string } | undefined {
  const { path, searched } = resolved;
  const writablePaths = [...ownFolders.map((one) => one.path), ...writableOffers];
  const around = writablePaths.find((one) => searched.includes(one));
  if (around !== undefined) {
    return {
      problem: `it lies in ${around}, where a container could replace it with a link`,
      help: "offer a folder that lies outside the agent's own and the writable ones",
    };
  }
  const own = ownFolders.find((one) => one.path === path || one.searched.includes(path));
  if (writable && own !== undefined) {
    return {
      problem: `it is writable, and contains the agent's ${own.path}`,
      help: "offer a smaller folder, or remove writable",
    };
  }
  // A read-only mount does not prevent a connection.
  if (socketPath === undefined || !isInFolder(socketPath, path)) return undefined;
  return {
    problem: `it contains the engine's socket ${socketPath}`,
    help: "offer smaller folders: the socket gives access to the whole host",
  };
}

/** Without its mount, a folder is an empty one on the disk below, and its backup would succeed. */
function missingMount(
  { path }: ResolvedPath,
  { listed, mounted }: NonNullable<Probed["mounts"]>,
  earlier: readonly string[],
): string | undefined {
  const isMissing = (point: string): boolean =>
    point !== "/" && isInFolder(path, point) && !mounted.includes(point);
  const [expected, lost] = [listed.find(isMissing), earlier.find(isMissing)];
  if (expected !== undefined) {
    return `/etc/fstab lists ${expected}, but it is not mounted; mount it, or remove that line`;
  }
  if (lost === undefined) return undefined;
  return `${lost} is no longer mounted; mount it, or restart the agent if that is intended`;
}
