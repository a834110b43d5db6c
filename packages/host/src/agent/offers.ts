import { join } from "node:path";
import { isLabel } from "@mesh/input";
import { messageOf } from "../engine/errors.ts";
import { resolveOutside, resolvePath } from "../runtime/paths.ts";
import type { HostOffers, OfferedFolder } from "../runtime/settings.ts";
import { StartError } from "../runtime/start-error.ts";

// Checks the folders and networks that a host's policy offers to Jobs.

/** What Jobs may ask for, by name. Modules get none of it. */
export interface OffersConfig {
  readonly folders?: Readonly<Record<string, OfferedFolder>> | undefined;
  /** The engine's name for each network. */
  readonly networks?: Readonly<Record<string, string>> | undefined;
}

/** Where the agent keeps what containers write, and what runs them. */
interface Surroundings {
  readonly dataDir: string;
  readonly secretsFolder: string;
  readonly roots: readonly string[];
  readonly hostPrefix?: string | undefined;
  /** Absent for `raw-exec`. */
  readonly socketPath: string | undefined;
}

/** Throws a `StartError` for an offer that cannot be kept, or that a Job could widen. */
export function readOffers(config: OffersConfig, host: Surroundings): HostOffers {
  const folders = new Map(Object.entries(config.folders ?? {}));
  const networks = new Map(Object.entries(config.networks ?? {}));
  for (const [name, network] of networks) checkNetwork(name, network, host);
  const roots = host.roots.map((root) => join(host.hostPrefix ?? "/", root));
  const own = [host.dataDir, host.secretsFolder, ...roots];
  const offered = [...folders.values()].flatMap(({ path, writable }) => (writable ? path : []));
  const writablePaths = [...own, ...offered];
  for (const [name, folder] of folders) {
    checkName(`offers.folders.${name}`, name);
    checkOwner(name, folder);
    checkPath(name, folder, { own, writablePaths });
    // A read-only mount does not prevent a connection.
    if (host.socketPath !== undefined && contains(folder.path, host.socketPath)) {
      const help = "offer smaller folders: the socket gives access to the whole host";
      invalid(`offers.folders.${name} contains the engine's socket ${host.socketPath}`, help);
    }
  }
  return { folders, networks, writablePaths };
}

/** A folder of the agent that this offer lets Jobs read, as far as its permissions allow. */
export function exposedFolder(offers: HostOffers, { path }: OfferedFolder): string | undefined {
  const offered = [...offers.folders.values()].map((one) => one.path);
  return offers.writablePaths.find((one) => !offered.includes(one) && contains(path, one));
}

function contains(folder: string, path: string): boolean {
  const [outer, inner] = [resolvePath(folder).path, resolvePath(path).path];
  return `${inner}/`.startsWith(join(outer, "/"));
}

function checkName(setting: string, name: string): void {
  if (isLabel(name)) return;
  const help = "use at most 63 lower-case letters, digits and inner hyphens";
  invalid(`${setting} is not a valid name`, help);
}

function checkNetwork(name: string, network: string, { socketPath }: Surroundings): void {
  const setting = `offers.networks.${name}`;
  checkName(setting, name);
  if (socketPath === undefined)
    invalid(`${setting} is set, but raw-exec has no networks`, "remove it");
  if (!/^[a-zA-Z0-9][\w.-]*$/.test(network) || network === "host") {
    invalid(
      `${setting} is ${JSON.stringify(network)}, which is not a container network`,
      "name one that `docker network ls` lists, other than host",
    );
  }
}

function checkOwner(name: string, { uid, gid }: OfferedFolder): void {
  const own = { uid: process.getuid?.(), gid: process.getgid?.() };
  if (own.uid === 0 || ((uid ?? own.uid) === own.uid && (gid ?? own.gid) === own.gid)) return;
  invalid(
    `offers.folders.${name} names another uid or gid, but the agent does not run as root`,
    "remove uid and gid, or run the agent as root",
  );
}

function checkPath(
  name: string,
  { path, writable }: OfferedFolder,
  { own, writablePaths }: { own: readonly string[]; writablePaths: readonly string[] },
): void {
  const setting = `offers.folders.${name}`;
  if (!path.startsWith("/")) invalid(`${setting}.path is not absolute`, "begin it with /");
  let real: string;
  try {
    real = resolveOutside(
      path,
      writablePaths.map((one) => resolvePath(one).path),
    );
  } catch (error) {
    const help = "offer a folder that lies outside the agent's own and the writable ones";
    invalid(`${setting} cannot be ${path}: ${messageOf(error)}`, help);
  }
  const isIn = (one: string): boolean => {
    const { path: end, searched } = resolvePath(one);
    return end === real || searched.includes(real);
  };
  const exposed = writable ? own.find(isIn) : undefined;
  if (exposed === undefined) return;
  const help = "offer a smaller folder, or remove writable";
  invalid(`${setting} is writable, and contains the agent's ${exposed}`, help);
}

function invalid(message: string, help: string): never {
  throw new StartError("config.invalid", message, help);
}
