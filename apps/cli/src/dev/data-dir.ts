import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { cannot } from "../errors/command-error.ts";

/** Where `mesh dev` keeps everything, below the folder it was started in. */
export interface DevFolder {
  readonly path: string;
  readonly serverDir: string;
  readonly agentDir: string;
  /** Stands for the root of the host's file system (R8), so that no privilege is needed. */
  readonly hostPrefix: string;
}

/** Makes `./.mesh` where it is missing; it ignores itself in git. */
export function openDevFolder(workingDirectory: string): DevFolder {
  const path = join(workingDirectory, ".mesh");
  try {
    // Accounts of modules pass through to their own directories, and list nothing.
    mkdirSync(path, { recursive: true, mode: 0o711 });
    writeFileSync(join(path, ".gitignore"), "*\n");
  } catch (error) {
    throw cannot(
      "dev.folder",
      `cannot write to ${path}: ${(error as Error).message}`,
      "run mesh dev in a writable folder",
    );
  }
  return {
    path,
    serverDir: join(path, "server"),
    agentDir: join(path, "agent"),
    hostPrefix: join(path, "host"),
  };
}

/**
 * Release e67ec33 moved the data of release 938587e aside. Moves the newest such folder back if no
 * other has taken its place, and returns a message for the user if there is one.
 */
export function recoverMovedState({ path, serverDir }: DevFolder): string | undefined {
  const moved = readdirSync(path)
    .filter((name) => name.startsWith("server-old-"))
    .sort()
    .map((name) => join(path, name))
    .findLast((folder) => existsSync(join(folder, "server.db")));
  if (moved === undefined) return undefined;
  if (existsSync(serverDir)) {
    const help = `To use it instead, stop mesh dev and move ${serverDir} away.`;
    return `${moved} holds the data of an earlier release. ${help}`;
  }
  renameSync(moved, serverDir);
  return `Moved the data in ${moved} back to ${serverDir}.`;
}

/** Records which process uses the folder, only to improve a second process's error message. */
export function writeNote(folder: DevFolder, note: { pid: number; url: string }): void {
  writeFileSync(join(folder.path, "dev.json"), `${JSON.stringify(note)}\n`, { mode: 0o600 });
}

export function removeNote(folder: DevFolder): void {
  rmSync(join(folder.path, "dev.json"), { force: true });
}

/** The record of the `mesh dev` that has locked the folder, if there is one. */
export function readNote(folder: DevFolder): { pid: number; url: string } | undefined {
  try {
    return JSON.parse(readFileSync(join(folder.path, "dev.json"), "utf8"));
  } catch {
    return undefined;
  }
}
