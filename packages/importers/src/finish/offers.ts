// A Job cannot name a path, a network or a user of a host. What imported work used there becomes
// names in its manifest, and offers for the host's policy that follow the agent's rules.
import type { JobTemplate } from "@mesh/declaration";
import { isPathWithin } from "@mesh/input";
import type { Draft, Work } from "../model/draft.ts";
import type { Entry, HostMount, Offers } from "../model/entry.ts";
import { createNames } from "../model/names.ts";
import { isSystemPath } from "../model/paths.ts";

/** The agent's default data directory, module roots and folder for secrets. */
const AGENT_FOLDERS = ["/var/lib/mesh", "/etc/mesh", "/run/mesh-agent", "/var/run/mesh-agent"];

/** Returns a function that gives one of these drafts its offers, and the fields that name them. */
export function createOffers(
  drafts: readonly Draft[],
): (draft: Draft) => { readonly fields: Partial<JobTemplate>; readonly offers?: Offers } {
  const fitted = new Map(drafts.map((draft) => [draft, mountsApart(draft)]));
  const writable = new Set<string>();
  for (const [{ faults }, mounts] of fitted)
    for (const { path, readOnly } of mounts) if (!readOnly && !faults.length) writable.add(path);
  const names = { folder: createNames(), network: createNames(), user: createNames() };
  return (draft) => {
    const { networks = [], user } = draft.work ?? {};
    const mounts = (fitted.get(draft) ?? []).filter((mount) => {
      const outer = [...writable].find(
        (one) => one !== mount.path && isPathWithin(mount.path, one),
      );
      if (outer) refuse(draft, mount, `a host cannot offer it beside the writable ${outer}`);
      return outer === undefined;
    });
    if (mounts.length + networks.length === 0 && user === undefined) return { fields: {} };
    const { name = "", ...ids } = user ?? {};
    const userName = user && names.user(/^\d/.test(name) ? `uid-${name}` : name);
    const hostFolders = mounts.map(({ path, target, readOnly }) => {
      return { name: names.folder(path), target, ...(readOnly && { readOnly }) };
    });
    const folders = mounts.map(({ path }) => {
      const isWritten = mounts.some((one) => one.path === path && !one.readOnly);
      return [names.folder(path), { path, ...(isWritten && { writable: true }) }];
    });
    return {
      fields: {
        ...(mounts.length > 0 && { hostFolders }),
        ...(networks.length > 0 && { networks: networks.map(names.network) }),
        ...(userName && { user: userName }),
      },
      offers: {
        folders: Object.fromEntries(folders),
        networks: Object.fromEntries(networks.map((one) => [names.network(one), one])),
        users: userName ? { [userName]: ids } : {},
      },
    };
  };
}

/** The offers of all entries. A folder is writable if any of them writes to it. */
export function offersOf(entries: readonly Entry[]): Offers {
  const all = entries.flatMap(({ offers }) => offers ?? []);
  const folders: Record<string, Offers["folders"][string]> = {};
  for (const [name, folder] of all.flatMap((offers) => Object.entries(offers.folders)))
    folders[name] = { ...folders[name], ...folder };
  return {
    folders,
    networks: Object.fromEntries(all.flatMap(({ networks }) => Object.entries(networks))),
    users: Object.fromEntries(all.flatMap(({ users }) => Object.entries(users))),
  };
}

/** The mounts that an agent can offer. Nested ones are covered by the outer one, or refused. */
function mountsApart(draft: Draft): readonly HostMount[] {
  const { mounts = [], template } = draft.work ?? ({} as Partial<Work>);
  return mounts.flatMap((mount) => {
    const { path, target } = mount;
    const outer = mounts.find((one) => one.target !== target && isPathWithin(target, one.target));
    const claim = template?.volumeClaims?.find((one) => areNested(one.target, target));
    const own = AGENT_FOLDERS.find((folder) => areNested(folder, path));
    const isCovered = outer && path === outer.path + target.slice(outer.target.length);
    if (isCovered && mount.readOnly && !outer.readOnly)
      draft.notes.push(`${target} is writable here, as a part of ${outer.target}`);
    if (isCovered && (mount.readOnly || !outer.readOnly)) return [];
    const other = outer ?? claim;
    if (other) return refuse(draft, mount, `it overlaps the mount at ${other.target}`);
    if (isSystemPath(path))
      return refuse(draft, mount, "a Job has no access to the sockets and devices of its host");
    if (own === undefined) return mount;
    if (isPathWithin(path, own)) return refuse(draft, mount, "it belongs to the agent");
    draft.notes.push(`${path} is read-only here, because it contains the agent's ${own}`);
    return { ...mount, readOnly: true };
  });
}

function refuse(draft: Draft, { path, target }: HostMount, reason: string): readonly never[] {
  const message = `${path} cannot be mounted at ${target}: ${reason}`;
  draft.leaveOut({ code: "import.mount", message, accept: target, ...draft.work?.alternative });
  return [];
}

function areNested(one: string, other: string): boolean {
  return isPathWithin(one, other) || isPathWithin(other, one);
}
