import { statSync } from "node:fs";
import type { TaskAssignment } from "@mesh/protocol";
import type { Ownership } from "../containers/accounts.ts";
import type { Mount } from "../engine/engine.ts";
import { EngineError, messageOf } from "../engine/errors.ts";
import { resolveOutside, resolvePath } from "../runtime/paths.ts";
import type { HostOffers } from "../runtime/settings.ts";

// Turns the names in a task into the folders and networks of the host's policy.

/** What a task gets of the host's offers. */
export interface Granted {
  readonly mounts: readonly Mount[];
  readonly networks: readonly string[];
  /** What replaces the ids of the namespace's account. */
  readonly user: Partial<Ownership>;
}

/** Throws a `neverStarted` for anything that the policy does not offer. */
export function grantOffers(offers: HostOffers, work: TaskAssignment["work"]): Granted {
  const { hostFolders = [], networks = [], volumeClaims = [] } = work;
  const user: { uid?: number; gid?: number } = {};
  const mounts = hostFolders.map(({ name, target, readOnly = false }): Mount => {
    const folder = offers.folders.get(name) ?? refuse(`this host does not offer folder ${name}`);
    if (!readOnly && !folder.writable) refuse(`this host offers folder ${name} read-only`);
    for (const id of ["uid", "gid"] as const) {
      const own = folder[id];
      if (own === undefined) continue;
      if ((user[id] ?? own) !== own) {
        const help = `set ${id} for only one of them in the host's policy`;
        refuse(`folder ${name} has ${id} ${own}, but another of the Job has ${user[id]}; ${help}`);
      }
      user[id] = own;
    }
    return { source: sourceOf(offers, name, folder.path), target, readOnly };
  });
  if (user.uid !== undefined && volumeClaims.length > 0) {
    const help = "give the folder only a gid in the host's policy, or leave out the claim";
    refuse(`a Job that runs with the uid of a host folder cannot open its volume claim; ${help}`);
  }
  const networkOf = (name: string): string =>
    offers.networks.get(name) ?? refuse(`this host does not offer network ${name}`);
  return { mounts, networks: [...new Set(networks.map(networkOf))], user };
}

function sourceOf({ writablePaths }: HostOffers, name: string, path: string): string {
  try {
    const writable = writablePaths.map((one) => resolvePath(one).path);
    const source = resolveOutside(path, writable);
    if (!statSync(source).isDirectory()) throw new Error("it is not a folder");
    return source;
  } catch (error) {
    // The node has offered it, so the Job is not to blame, and another node may have it.
    const message = `folder ${name} at ${path} cannot be mounted: ${messageOf(error)}`;
    throw new EngineError("unavailable", message);
  }
}

function refuse(why: string): never {
  throw new EngineError("neverStarted", why);
}
