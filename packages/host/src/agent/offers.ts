import { join } from "node:path";
import { isLabel } from "@mesh/input";
import { isInFolder, resolveAsWritten, resolveOwnPath } from "../runtime/paths.ts";
import type { HostOffers, OfferedFolder, OfferedUser } from "../runtime/settings.ts";
import { StartError } from "../runtime/start-error.ts";
import { unsafeOffer } from "../tasks/offered-folders.ts";

// Checks the folders, networks and users that a host's policy offers to Jobs.

/** What Jobs may ask for, by name. Modules get none of it. */
export interface OffersConfig {
  readonly folders?: Readonly<Record<string, OfferedFolder>> | undefined;
  /** The engine's name for each network. */
  readonly networks?: Readonly<Record<string, string>> | undefined;
  readonly users?: Readonly<Record<string, OfferedUser>> | undefined;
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

/**
 * Throws a `StartError` for an offer that cannot be kept, or that a Job could widen. An offered
 * path may hang, so it is taken as written here, and its links are followed before each mount.
 */
export function readOffers(config: OffersConfig, host: Surroundings): HostOffers {
  const folders = new Map(Object.entries(config.folders ?? {}));
  const networks = new Map(Object.entries(config.networks ?? {}));
  for (const [name, network] of networks) checkNetwork(name, network, host);
  const users = new Map(Object.entries(config.users ?? {}));
  for (const [name, user] of users) checkUser(name, user);
  const roots = host.roots.map((root) => join(host.hostPrefix ?? "/", root));
  const ownFolders = [host.dataDir, host.secretsFolder, ...roots].map(resolveOwnPath);
  const socketPath = host.socketPath && resolveOwnPath(host.socketPath).path;
  const offers = { folders, networks, users, ownFolders, socketPath };
  for (const [name, folder] of folders) {
    checkName(`offers.folders.${name}`, name);
    checkOwner(`offers.folders.${name}`, folder);
    checkPath(name, folder, offers);
  }
  return offers;
}

/** A folder of the agent that Jobs can read through this one, as far as its permissions allow. */
export function exposedFolder({ ownFolders }: HostOffers, source: string): string | undefined {
  return ownFolders.find(({ path }) => isInFolder(path, source))?.path;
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

function checkUser(name: string, user: OfferedUser): void {
  const setting = `offers.users.${name}`;
  checkName(setting, name);
  if (/^\d+$/.test(name)) invalid(`${setting} is a number`, "give it a name, such as backup");
  checkOwner(setting, user);
}

function checkOwner(setting: string, { uid, gid }: Pick<OfferedFolder, "uid" | "gid">): void {
  const own = { uid: process.getuid?.(), gid: process.getgid?.() };
  if (own.uid === 0 || ((uid ?? own.uid) === own.uid && (gid ?? own.gid) === own.gid)) return;
  invalid(
    `${setting} names another uid or gid, but the agent does not run as root`,
    "remove these ids, or run the agent as root",
  );
}

function checkPath(name: string, folder: OfferedFolder, offers: HostOffers): void {
  const setting = `offers.folders.${name}`;
  const { path } = folder;
  if (!path.startsWith("/")) invalid(`${setting}.path is not absolute`, "begin it with /");
  const writable = [...offers.folders.values()].flatMap((one) =>
    one.writable ? resolveAsWritten(one.path).path : [],
  );
  const unsafe = unsafeOffer(offers, { ...folder, resolved: resolveAsWritten(path) }, writable);
  if (unsafe !== undefined) invalid(`${setting} cannot be ${path}: ${unsafe.problem}`, unsafe.help);
}

function invalid(message: string, help: string): never {
  throw new StartError("config.invalid", message, help);
}
