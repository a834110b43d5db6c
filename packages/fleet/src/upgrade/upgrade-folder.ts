import { copyFileSync, existsSync, renameSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { isStoreError } from "@mesh/scheduler";
import { databaseFileOf, earlierCopyOf } from "../db/data-dir.ts";
import { isStartError, StartError } from "../errors/start-error.ts";
import { convertDatabase } from "./convert-database.ts";
import {
  flush,
  format1FileOf,
  identifyFile,
  lockFormat1,
  removeDatabase,
  resultCodeOf,
  writePlaceholder,
} from "./format1-file.ts";

const stagedFileOf = (file: string): string => `${file}-upgrade`;

/**
 * Migrates a data folder of release 938587e, and returns messages for the operator.
 *
 * The new database and a backup are written first. Replacing `server.db` with a placeholder is the
 * commit: before it the old release can still use the folder, and after it only a rename is left.
 */
export async function upgradeDataFolder(dataDir: string, now: number): Promise<readonly string[]> {
  const oldFile = format1FileOf(dataDir);
  if (!existsSync(oldFile)) return [];
  try {
    const lock = lockFormat1(dataDir);
    return await upgrade(oldFile, databaseFileOf(dataDir), now).finally(() => lock.close());
  } catch (error) {
    throw isStartError(error) ? error : upgradeError(oldFile, error);
  }
}

async function upgrade(oldFile: string, file: string, now: number): Promise<readonly string[]> {
  if (existsSync(file) && statSync(file).size > 0) return describeUnused(oldFile, file);
  const staged = stagedFileOf(file);
  switch (identifyFile(oldFile)) {
    case "empty":
      return [];
    case "other":
      throw new Error("it was not written by a Mesh server");
    case "placeholder":
      if (!existsSync(staged)) throw new Error(`its data was moved to ${file}, which is missing`);
      renameDurably(staged, file);
      return [`Finished the interrupted upgrade of ${oldFile}.`];
    case "format1": {
      const backup = earlierCopyOf(oldFile, now);
      const warnings = await stage({ oldFile, staged, backup, now });
      renameDurably(stagedFileOf(oldFile), oldFile);
      renameDurably(staged, file);
      return [`Upgraded the data of an earlier release. The backup is ${backup}`, ...warnings];
    }
  }
}

/** Writes the new database, the backup and the placeholder. */
async function stage(plan: {
  readonly oldFile: string;
  readonly staged: string;
  readonly backup: string;
  readonly now: number;
}): Promise<readonly string[]> {
  const { oldFile, staged, backup, now } = plan;
  const scratch = stagedFileOf(oldFile);
  try {
    removeDatabase(scratch);
    const warnings = await convertDatabase({ from: oldFile, to: staged, now });
    flush(staged);
    copyFileSync(oldFile, scratch);
    renameDurably(scratch, backup);
    writePlaceholder(scratch);
    return warnings;
  } catch (error) {
    removeDatabase(staged);
    removeDatabase(scratch);
    throw error;
  }
}

function renameDurably(from: string, to: string): void {
  flush(from);
  renameSync(from, to);
  flush(dirname(to));
}

/** Two histories cannot be merged, so the current database wins. */
function describeUnused(oldFile: string, file: string): readonly string[] {
  try {
    if (identifyFile(oldFile) !== "format1") return [];
  } catch {
    // A stray file must not keep the current database from opening.
    return [];
  }
  const help = "To upgrade it instead, stop the server and move mesh.db* out of the folder.";
  return [`${oldFile} of an earlier release is not used, because ${file} exists. ${help}`];
}

const SQLITE = { busy: 5, readOnly: 8, ioError: 10, full: 13, cannotOpen: 14 };

function upgradeError(oldFile: string, error: unknown): StartError {
  const { message, code, cause = error } = error as NodeJS.ErrnoException;
  const text = `cannot upgrade ${oldFile}: ${isStoreError(error) ? error.reason : message}`;
  switch (resultCodeOf(cause) || code) {
    case SQLITE.busy:
      return new StartError("data-dir.locked", text, "close the program that has it open", error);
    case SQLITE.full:
    case SQLITE.ioError:
    case "ENOSPC":
    case "EDQUOT":
    case "full":
      return new StartError("data-dir.full", text, "free twice its size on that disk", error);
    case SQLITE.readOnly:
    case SQLITE.cannotOpen:
    case "EACCES":
    case "EPERM":
    case "EROFS":
    case "notWritable":
      return new StartError("data-dir.not-writable", text, "run as the folder's owner", error);
    default: {
      const help = "restore a backup; to start empty, move the whole folder away";
      return new StartError("data-dir.damaged", text, help, error);
    }
  }
}
