import { randomUUID } from "node:crypto";
import { constants } from "node:fs";
import { posix } from "node:path";
import type Dockerode from "dockerode";
import { containerName, type Owner, writeLabels } from "../labels.ts";
import { type Connection, withTimeout } from "./connection.ts";
import { type Entry, firstEntry } from "./tar.ts";

// The engine reads files only from containers, so this creates one that never starts. It has no
// mounts, so a link in the image cannot lead to a file of the host.

/** An image's `/etc/passwd` and `/etc/group`, one character per byte. Empty if it has none. */
export interface ImageAccounts {
  readonly passwd: string;
  readonly group: string;
}

/** What an image has for one uid. */
export interface ImageUser extends ImageAccounts {
  /** The image's variable `HOME`, or else the home of the uid's account. */
  readonly home: string | undefined;
  /** Whether that folder exists, and belongs to the uid or lets everyone write. */
  readonly isHomeWritable: boolean;
}

const CACHED_IMAGES = 100;
const MAX_ARCHIVE_BYTES = 4 * 1024 * 1024;
const MAX_LINKS = 8;

/** Returns a function that reads the accounts of a local image, once per image id and uid. */
export function imageAccounts(
  connection: Connection,
  host: string,
): (name: string, uid: number) => Promise<ImageUser> {
  const cache = new Map<string, Promise<ImageUser>>();
  return async (name, uid) => {
    const image = await withTimeout(connection, connection.docker.getImage(name).inspect());
    const key = `${image.Id} ${uid}`;
    const accounts = cache.get(key) ?? readAccounts(connection, { host, image, uid });
    if (cache.size >= CACHED_IMAGES) cache.clear();
    cache.set(key, accounts);
    accounts.catch(() => cache.delete(key));
    return accounts;
  };
}

async function readAccounts(
  connection: Connection,
  { host, image, uid }: { host: string; image: Dockerode.ImageInspectInfo; uid: number },
): Promise<ImageUser> {
  // If the agent is killed meanwhile, the next one removes it as a task that has not started.
  const owner: Owner = { kind: "task", taskId: `accounts-${randomUUID()}` };
  const request: object = {
    _query: { name: containerName(host, owner) },
    _body: { Image: image.Id, Entrypoint: ["none"], Labels: writeLabels(host, owner) },
  };
  const container = await withTimeout(connection, connection.docker.createContainer(request));
  const read = async (path: string, links = 0): Promise<Entry> => {
    const archive = await container.getArchive({ path }).catch((error: { statusCode?: number }) => {
      if (error.statusCode !== 404) throw error;
    });
    const entry = firstEntry(await bytesOf(archive ?? []));
    if (entry.link === undefined || links === MAX_LINKS) return entry;
    return read(posix.resolve(posix.dirname(path), entry.link), links + 1);
  };
  try {
    const { text: passwd } = await withTimeout(connection, read("/etc/passwd"));
    const { text: group } = await withTimeout(connection, read("/etc/group"));
    const home = homeOf(image.Config?.Env ?? [], passwd, uid);
    const folder = home === undefined ? undefined : await withTimeout(connection, read(home));
    const isHomeWritable = folder?.uid === uid || ((folder?.mode ?? 0) & constants.S_IWOTH) !== 0;
    return { passwd, group, home, isHomeWritable };
  } finally {
    await withTimeout(connection, container.remove({ force: true, v: true }));
  }
}

/** The engine sets `/` when the image has no home, so that counts as none. */
function homeOf(environment: readonly string[], passwd: string, uid: number): string | undefined {
  const variable = environment.findLast((one) => one.startsWith("HOME="))?.slice("HOME=".length);
  const accounts = passwd.split("\n").map((line) => line.split(":"));
  const home = variable ?? accounts.find((fields) => fields[2] === String(uid))?.[5];
  return /^\/./.test(home ?? "") ? home : undefined;
}

/** An image can hold a file of any size, so only the beginning is read. */
async function bytesOf(stream: AsyncIterable<string | Buffer> | readonly never[]): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of stream) {
    chunks.push(Buffer.from(chunk));
    size += chunk.length;
    if (size > MAX_ARCHIVE_BYTES) break;
  }
  return Buffer.concat(chunks);
}
