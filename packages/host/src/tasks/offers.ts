import type { TaskAssignment } from "@mesh/protocol";
import type { Ownership } from "../containers/accounts.ts";
import type { Mount } from "../engine/engine.ts";
import { EngineError } from "../engine/errors.ts";
import type { HostOffers } from "../runtime/settings.ts";
import type { FolderCheck } from "./offered-folders.ts";

// Turns the names in a task into the folders, networks and user of the host's policy.

/** What a task gets of the host's offers. */
export interface Granted {
  readonly mounts: readonly Mount[];
  readonly networks: readonly string[];
  /** What replaces the ids of the namespace's account. */
  readonly user: Partial<Ownership>;
}

/** Rejects with a `neverStarted` for anything that the policy does not offer. */
export async function grantOffers(
  offers: HostOffers,
  work: TaskAssignment["work"],
  checkFolder: FolderCheck,
): Promise<Granted> {
  const { hostFolders = [], networks = [], volumeClaims = [] } = work;
  const named =
    work.user === undefined
      ? undefined
      : (offers.users.get(work.user) ?? refuse(`this host does not offer user ${work.user}`));
  const user: { uid?: number; gid?: number } = { ...named };
  const asked = hostFolders.map(({ name, target, readOnly = false }) => {
    const folder = offers.folders.get(name) ?? refuse(`this host does not offer folder ${name}`);
    if (!readOnly && !folder.writable) refuse(`this host offers folder ${name} read-only`);
    for (const id of ["uid", "gid"] as const) {
      const own = folder[id];
      if (own === undefined) continue;
      if (named !== undefined && named[id] !== own) {
        const help = `leave out user, or remove the folder's ${id} from the host's policy`;
        refuse(`folder ${name} has ${id} ${own}, but user ${work.user} has ${named[id]}; ${help}`);
      }
      if ((user[id] ?? own) !== own) {
        const help = `set ${id} for only one of them in the host's policy`;
        refuse(`folder ${name} has ${id} ${own}, but another of the Job has ${user[id]}; ${help}`);
      }
      user[id] = own;
    }
    return { name, folder, target, readOnly };
  });
  if (named !== undefined && volumeClaims.length > 0) {
    const help = "leave out user, or use a host folder instead of the claim";
    refuse(`user ${work.user} cannot open a volume claim, which belongs to its namespace; ${help}`);
  }
  if (user.uid !== undefined && volumeClaims.length > 0) {
    const help = "give the folder only a gid in the host's policy, or leave out the claim";
    refuse(`a Job that runs with the uid of a host folder cannot open its volume claim; ${help}`);
  }
  const networkOf = (name: string): string =>
    offers.networks.get(name) ?? refuse(`this host does not offer network ${name}`);
  const joined = [...new Set(networks.map(networkOf))];
  const mounts = asked.map(async ({ name, folder, ...mount }) => ({
    source: await checkFolder(name, folder),
    ...mount,
  }));
  return { mounts: await Promise.all(mounts), networks: joined, user };
}

function refuse(why: string): never {
  throw new EngineError("neverStarted", why);
}
