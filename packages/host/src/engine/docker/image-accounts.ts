import { randomUUID } from "node:crypto";
import { posix } from "node:path";
import { containerName, type Owner, writeLabels } from "../labels.ts";
import { type Connection, withTimeout } from "./connection.ts";

// The engine reads files only from containers, so this creates one that never starts. It has no
// mounts, so a link in the image cannot lead to a file of the host.

/** An image's `/etc/passwd` and `/etc/group`, one character per byte. Empty if it has none. */
export interface ImageAccounts {
  readonly passwd: string;
  readonly group: string;
}

const CACHED_IMAGES = 100;
const MAX_ARCHIVE_BYTES = 4 * 1024 * 1024;
const MAX_LINKS = 8;
const BLOCK_BYTES = 512;

/** Returns a function that reads the accounts of a local image, once per image id. */
export function imageAccounts(
  connection: Connection,
  host: string,
): (image: string) => Promise<ImageAccounts> {
  const cache = new Map<string, Promise<ImageAccounts>>();
  return async (image) => {
    const { Id } = await withTimeout(connection, connection.docker.getImage(image).inspect());
    const accounts = cache.get(Id) ?? readAccounts(connection, host, Id);
    if (cache.size >= CACHED_IMAGES) cache.clear();
    cache.set(Id, accounts);
    accounts.catch(() => cache.delete(Id));
    return accounts;
  };
}

async function readAccounts(
  connection: Connection,
  host: string,
  image: string,
): Promise<ImageAccounts> {
  // If the agent is killed meanwhile, the next one removes it as a task that has not started.
  const owner: Owner = { kind: "task", taskId: `accounts-${randomUUID()}` };
  const request: object = {
    _query: { name: containerName(host, owner) },
    _body: { Image: image, Entrypoint: ["none"], Labels: writeLabels(host, owner) },
  };
  const container = await withTimeout(connection, connection.docker.createContainer(request));
  const read = async (path: string, links = 0): Promise<string> => {
    const archive = await container.getArchive({ path }).catch((error: { statusCode?: number }) => {
      if (error.statusCode !== 404) throw error;
    });
    const { text, link } = firstEntry(await bytesOf(archive ?? []));
    if (link === undefined) return text;
    return links < MAX_LINKS ? read(posix.resolve(posix.dirname(path), link), links + 1) : "";
  };
  try {
    const passwd = await withTimeout(connection, read("/etc/passwd"));
    return { passwd, group: await withTimeout(connection, read("/etc/group")) };
  } finally {
    await withTimeout(connection, container.remove({ force: true, v: true }));
  }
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

/** The content or link target of a tar archive's first entry. */
function firstEntry(archive: Buffer): { readonly text: string; readonly link?: string } {
  let extendedLink: string | undefined;
  for (let at = 0; at + BLOCK_BYTES <= archive.length; ) {
    const field = (offset: number, length: number): string =>
      archive.toString("utf8", at + offset, at + offset + length).split("\0", 1)[0] ?? "";
    const [size, type] = [Number.parseInt(field(124, 12), 8), field(156, 1)];
    if (!(size >= 0)) break;
    const text = archive.toString("latin1", at + BLOCK_BYTES, at + BLOCK_BYTES + size);
    if (type === "2") return { text: "", link: extendedLink ?? field(157, 100) };
    if (type !== "x") return { text };
    // An extended header precedes an entry with attributes or a long target.
    extendedLink = /^\d+ linkpath=(.*)$/m.exec(text)?.[1];
    at += BLOCK_BYTES * (1 + Math.ceil(size / BLOCK_BYTES));
  }
  return { text: "" };
}
