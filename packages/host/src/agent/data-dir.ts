import {
  accessSync,
  chmodSync,
  constants,
  mkdirSync,
  readdirSync,
  realpathSync,
  statSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { messageOf } from "../engine/errors.ts";
import type { Log } from "../runtime/log.ts";
import { StartError } from "../runtime/start-error.ts";

// A data directory can be shared, as `/var/lib/mesh` or `.` would be. So the agent protects each of
// its own entries, and does not rely on the mode of the directory.

const OWN_FILE =
  /^(journal\.sqlite.*|engine\.json|step-secrets\.json.*|[a-z0-9-]+\.token(\.new)?)$/;
const OWN_FOLDERS = ["accounts", "raw-exec", "secrets", "volumes"];

/** Creates the directory if needed, and returns its real path. Throws a `StartError`. */
export function openDataDir(path: string): string {
  try {
    // Processes of other accounts pass through to their own folders, and list nothing.
    mkdirSync(resolve(path), { recursive: true, mode: 0o711 });
    accessSync(path, constants.W_OK | constants.X_OK);
    return realpathSync(path);
  } catch (error) {
    throw new StartError(
      "data-dir.not-writable",
      `the data folder ${path} cannot be written`,
      "make it writable for the agent, or name another one with MESH_AGENT_DATA_DIR",
      error,
    );
  }
}

/**
 * Closes the agent's data to other users, including what an earlier release or a copy left open.
 * The caller must hold the journal's lock.
 *
 * A container engine resolves a mount's path itself. Only a raw-exec task under another uid has to
 * pass through the agent's folders to its own, which `hasOtherUsers` allows.
 */
export function protectDataDir(
  dataDir: string,
  { hasOtherUsers, log }: { readonly hasOtherUsers: boolean; readonly log: Log },
): void {
  const attempt = (path: string, change: () => void): void => {
    try {
      change();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
      log.warn({ path, reason: messageOf(error) }, "cannot close this path to other users");
    }
  };
  /** Clears the permissions of the group and of others, except for `kept`, and sets `added`. */
  const restrict = (path: string, { added = 0, kept = 0 } = {}): void =>
    attempt(path, () => {
      const mode = statSync(path).mode & 0o7777;
      const wanted = (mode & (0o7700 | kept)) | added;
      if (wanted !== mode) chmodSync(path, wanted);
    });
  const volumes = join(dataDir, "volumes");
  attempt(dataDir, () => {
    const names = readdirSync(dataDir).filter((name) => name !== "lost+found");
    const files = names.filter((name) => OWN_FILE.test(name));
    for (const name of files) restrict(join(dataDir, name));
    const isShared = names.some((name) => !files.includes(name) && !OWN_FOLDERS.includes(name));
    if (!isShared) restrict(dataDir, { kept: 0o011 });
  });
  attempt(volumes, () => mkdirSync(volumes, { recursive: true, mode: 0o700 }));
  const passage = hasOtherUsers ? 0o011 : 0;
  for (const name of OWN_FOLDERS) restrict(join(dataDir, name), { added: passage });
  if (!hasOtherUsers) return;
  attempt(volumes, () => {
    for (const claim of foldersIn(volumes).flatMap(foldersIn)) restrict(claim);
  });
}

/** Leaves out links, because their targets are not the agent's. */
function foldersIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => join(folder, name));
}
