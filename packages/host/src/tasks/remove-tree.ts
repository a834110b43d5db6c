import { constants, existsSync } from "node:fs";
import { chmod, lstat, open, readdir, readFile, rmdir, unlink } from "node:fs/promises";

// A container controls the tree, and can swap a folder for a link at any moment. So each folder is
// opened without following links, and its entries are reached through that descriptor. This also
// removes trees whose paths are too long for `fs.rm`. Names are bytes, which need not be UTF-8.

const FOLDER = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;
/** Only Linux has these paths, and the flag `O_PATH`, which needs no permission to read. */
const DESCRIPTORS = "/proc/self/fd";
const O_PATH = 0o10000000;

/**
 * Removes a folder with all in it, or only the link if `path` is one. It never follows a link, and
 * rejects at a file system mounted inside. A folder that is itself a mount point stays, empty.
 */
export async function removeTree(path: string, signal: AbortSignal): Promise<void> {
  await removeEntry(Buffer.from(path), { shown: path, signal });
}

interface Place {
  /** The path for messages. */
  readonly shown: string;
  /** The mount of the folder above; absent at the top. */
  readonly mount?: string;
  readonly signal: AbortSignal;
}

async function removeEntry(path: Buffer, place: Place): Promise<void> {
  place.signal.throwIfAborted();
  try {
    if (!(await lstat(path)).isDirectory()) return await unlink(path);
    await empty(path, place);
    await rmdir(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || (code === "EBUSY" && place.mount === undefined)) return;
    throw typeof code === "string" ? new Error(`cannot remove ${place.shown}: ${code}`) : error;
  }
}

async function empty(path: Buffer, place: Place): Promise<void> {
  const isLinux = existsSync(DESCRIPTORS);
  const folder = await open(path, isLinux ? FOLDER | O_PATH : FOLDER);
  try {
    const { dev, mode } = await folder.stat();
    // A bind mount has the device of its source.
    const info = isLinux ? await readFile(`/proc/self/fdinfo/${folder.fd}`, "utf8") : "";
    const mount = `${dev} ${/^mnt_id:.*/m.exec(info)}`;
    if (mount !== (place.mount ?? mount)) {
      throw new Error(`${place.shown} is another file system; unmount it`);
    }
    const base = isLinux ? Buffer.from(`${DESCRIPTORS}/${folder.fd}`) : path;
    if ((mode & 0o700) !== 0o700) await chmod(base, 0o700);
    // One entry that cannot be removed must not keep the others on a full disk.
    let failure: unknown;
    for (const name of await readdir(base, { encoding: "buffer" })) {
      const inner = { ...place, shown: `${place.shown}/${name}`, mount };
      await removeEntry(Buffer.concat([base, Buffer.from("/"), name]), inner).catch((error) => {
        failure ??= error;
      });
    }
    if (failure !== undefined) throw failure;
  } finally {
    await folder.close();
  }
}
