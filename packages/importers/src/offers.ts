// A Job cannot name a path or a network of a host. What imported work used there becomes names in
// its manifest, and offers for the host's policy that follow the agent's rules about nesting.
import type { JobManifest, JobTemplate, Manifest } from "@mesh/declaration";
import { isPathWithin } from "@mesh/input";
import { checked, type Entry, type HostMount, type OfferedFolder, type Offers } from "./entry.ts";
import { createNames, plainName } from "./names.ts";

/** The agent's default data directory, module roots and folder for secrets. */
const AGENT_FOLDERS = ["/var/lib/mesh", "/etc/mesh", "/run/mesh-agent", "/var/run/mesh-agent"];
const SOCKET_FOLDERS = ["/", "/run", "/var/run"];
const MAX_NAME = 63;

/** The entries with `hostFolders`, `networks` and `offers` for what they need of their host. */
export function withOffers(entries: readonly Entry[]): readonly Entry[] {
  const fitted = entries.map(withMountsApart);
  const writable = fitted.flatMap(({ manifests, needs }) =>
    manifests.length === 0 ? [] : (needs?.mounts ?? []).filter(({ readOnly }) => !readOnly),
  );
  const names = { folder: createOfferNames(), network: createOfferNames() };
  return fitted.map((entry) => withNames(withoutMountsIn(writable, entry), names));
}

/** The offers of all entries. A folder is writable if any of them writes to it. */
export function offersOf(entries: readonly Entry[]): Offers {
  const all = entries.flatMap(({ offers, manifests }) => (manifests.length > 0 && offers) || []);
  const folders = new Map<string, OfferedFolder>();
  for (const [name, folder] of all.flatMap((offers) => Object.entries(offers.folders))) {
    folders.set(name, { ...folders.get(name), ...folder });
  }
  const networks = all.flatMap((offers) => Object.entries(offers.networks));
  return { folders: Object.fromEntries(folders), networks: Object.fromEntries(networks) };
}

/** Keeps the outermost of nested mounts, and leaves out what an agent refuses to offer. */
function withMountsApart(entry: Entry): Entry {
  if (entry.needs === undefined) return entry;
  const warnings = [...(entry.warnings ?? [])];
  const mounts: HostMount[] = [];
  const wanted = entry.needs.mounts;
  for (const mount of wanted) {
    const { path, target } = mount;
    const outer = wanted.find((one) => one.target !== target && isPathWithin(target, one.target));
    const own = AGENT_FOLDERS.find(
      (folder) => isPathWithin(folder, path) || isPathWithin(path, folder),
    );
    if (outer !== undefined) {
      warnings.push(...nestedWarning(mount, outer));
    } else if (own !== undefined && isPathWithin(path, own)) {
      warnings.push(`${path} is not mounted at ${target}: it belongs to the agent`);
    } else if (SOCKET_FOLDERS.includes(path)) {
      warnings.push(`${path} is not mounted at ${target}: it contains the engine's socket`);
    } else if (own !== undefined) {
      warnings.push(
        `${path} is read-only here: it contains the agent's ${own},\n` +
          "whose tokens and secrets any Job with the right uid could read",
      );
      mounts.push({ ...mount, readOnly: true });
    } else {
      mounts.push(mount);
    }
  }
  return { ...entry, warnings, needs: { ...entry.needs, mounts } };
}

function nestedWarning({ path, target, readOnly }: HostMount, outer: HostMount): string[] {
  if (path !== outer.path + target.slice(outer.target.length)) {
    return [`${path} is not mounted at ${target}: ${overlaps(outer.target)}`];
  }
  if (readOnly === outer.readOnly) return [];
  const mode = outer.readOnly ? "read-only" : "writable";
  return [`${target} is ${mode} here, as part of ${outer.target}: mounts cannot be nested`];
}

function overlaps(target: string): string {
  return `it overlaps the host folder at ${target};\nuse targets side by side, and import again`;
}

/** An agent refuses to offer a folder that lies in a writable one. */
function withoutMountsIn(writable: readonly HostMount[], entry: Entry): Entry {
  if (entry.needs === undefined) return entry;
  const warnings = [...(entry.warnings ?? [])];
  const mounts = entry.needs.mounts.filter(({ path, target }) => {
    const outer = writable.find((one) => one.path !== path && isPathWithin(path, one.path));
    if (outer === undefined) return true;
    warnings.push(
      `${path} is not mounted at ${target}: a host cannot offer it beside the writable\n` +
        `${outer.path}; mount that one read-only or move one of them, and import again`,
    );
    return false;
  });
  return { ...entry, warnings, needs: { ...entry.needs, mounts } };
}

type OfferName = (source: string) => string;

/** Names come from whole paths, so that separate imports agree on them. */
function createOfferNames(): OfferName {
  const nameFor = createNames(MAX_NAME);
  const names = new Map<string, string>();
  return (source) => {
    const name = names.get(source) ?? nameFor(plainName(source).slice(-MAX_NAME) || "host");
    names.set(source, name);
    return name;
  };
}

function withNames(entry: Entry, names: { folder: OfferName; network: OfferName }): Entry {
  const { mounts = [], networks = [], runAs } = entry.needs ?? {};
  if (entry.manifests.length === 0 || mounts.length + networks.length === 0) return entry;
  const warnings = new Set(entry.warnings);
  const hostFolders = mounts.map(({ path, target, readOnly }) => {
    return { name: names.folder(path), target, ...(readOnly ? { readOnly } : {}) };
  });
  const change = ({ volumeClaims = [], ...template }: JobTemplate): JobTemplate => {
    const claims = volumeClaims.filter(({ claim, target }) => {
      const other = mounts.find((one) => areNested(one.target, target));
      if (other) warnings.add(`${claim} is not mounted at ${target}: ${overlaps(other.target)}`);
      return other === undefined;
    });
    return {
      ...template,
      ...(claims.length === 0 ? {} : { volumeClaims: claims }),
      ...(mounts.length === 0 ? {} : { hostFolders }),
      ...(networks.length === 0 ? {} : { networks: networks.map(names.network) }),
    };
  };
  const manifests = entry.manifests.map((manifest): Manifest => {
    if (manifest.kind === "Module") return manifest;
    if (manifest.kind !== "CronJob") return change(manifest) as JobManifest;
    return { ...manifest, jobTemplate: change(manifest.jobTemplate) };
  });
  const folders = mounts.map(({ path }): [string, OfferedFolder] => {
    const isWritten = mounts.some((one) => one.path === path && !one.readOnly);
    return [names.folder(path), { path, ...(isWritten ? { writable: true } : {}), ...runAs }];
  });
  const offers = {
    folders: Object.fromEntries(folders),
    networks: Object.fromEntries(networks.map((network) => [names.network(network), network])),
  };
  const offered = [
    ...folders.map(([name, { path }]) => `its node must offer ${path} as the folder ${name}`),
    ...networks.map((one) => `its node must offer ${one} as the network ${names.network(one)}`),
  ];
  const notes = [...entry.notes, ...offered];
  return checked({ ...entry, manifests, notes, warnings: [...warnings], offers });
}

function areNested(one: string, other: string): boolean {
  return isPathWithin(one, other) || isPathWithin(other, one);
}
