import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { StartError } from "../errors/start-error.ts";

/** The file that keeps the state. */
export const databaseFileOf = (dataDir: string): string => join(dataDir, "mesh.db");

/** The name under which a database is kept when another replaces it. */
export const earlierCopyOf = (file: string, now: number): string =>
  `${file}-before-${new Date(now).toISOString().replaceAll(/[-:]|\.\d+/g, "")}`;

/** Marks a folder that had a database, so that a lost one is noticed. */
const NOTE = "README.txt";
const NOTE_TEXT = `This folder belongs to a Mesh server.
mesh.db has all of its state, secrets included.
Back it up with: mesh backup FILE
To reset the server, remove the whole folder.
`;

/** Creates the folder if needed, and checks that its database is not lost. Returns the file. */
export function openDataFolder(dataDir: string): string {
  const file = databaseFileOf(dataDir);
  const note = join(dataDir, NOTE);
  if (existsSync(note) && !existsSync(file)) {
    throw new StartError(
      "data-dir.damaged",
      `${file} is missing from a data folder that had one`,
      "restore it from a backup; to start empty, remove the whole folder",
    );
  }
  try {
    mkdirSync(dirname(resolve(dataDir)), { recursive: true });
    // Making it with its parents would never end where no folder can be made, as in /proc.
    if (!existsSync(dataDir)) mkdirSync(dataDir, { mode: 0o700 });
    // The database holds secrets, so only its owner may read it.
    for (const one of [file, `${file}-lock`]) closeSync(openSync(one, "a", 0o600));
    writeFileSync(note, NOTE_TEXT, { mode: 0o600 });
  } catch (error) {
    throw new StartError(
      "data-dir.not-writable",
      `cannot write to the data folder ${dataDir}: ${(error as Error).message}`,
      "choose a folder that is writable by this user",
      error,
    );
  }
  return file;
}

/** The databases of every release, with their logs, locks and earlier copies. */
const OWN_FILE = /^(mesh\.db|server\.db|server\.lock)/;

/**
 * Closes the server's files to other users, as after a copy by hand, and the folder too unless
 * something else is in it. Returns the files that stay open, such as those of another owner.
 */
export function protectDataFolder(dataDir: string): readonly string[] {
  let names: readonly string[];
  try {
    names = readdirSync(dataDir).filter((name) => name !== NOTE && name !== "lost+found");
  } catch {
    // Opening the folder creates it, or reports why it cannot be used.
    return [];
  }
  const own = names.filter((name) => OWN_FILE.test(name));
  if (own.length === names.length) closeToOthers(dataDir);
  return own.map((name) => join(dataDir, name)).filter((file) => !closeToOthers(file));
}

function closeToOthers(path: string): boolean {
  try {
    const { mode } = statSync(path);
    if ((mode & 0o077) !== 0) chmodSync(path, mode & 0o7700);
    return true;
  } catch {
    return !existsSync(path);
  }
}
