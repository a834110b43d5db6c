import { isStoreError, StoreError, type StoreErrorCode } from "../../errors/errors.ts";

/** The errors of a database file by SQLite's number and name, and how to fix each. */
const FILE_ERRORS: readonly (readonly [
  number: number,
  name: string,
  code: StoreErrorCode,
  help: string,
])[] = [
  [5, "BUSY", "inUse", "end the transaction that another connection has open on the file"],
  [8, "READONLY", "notWritable", "let this process write to the file and its folder"],
  [10, "IOERR", "failed", "check that the disk is mounted and healthy"],
  [11, "CORRUPT", "damaged", "restore the file from a backup"],
  [13, "FULL", "full", "free disk space: nothing was stored"],
  [14, "CANTOPEN", "notWritable", "create its directory, and give this process write access"],
  [26, "NOTADB", "damaged", "choose another file: this one is not a database"],
];

/**
 * Finds the error's row in `FILE_ERRORS`. A driver may report a number, a name or only a message.
 */
function fileErrorOf(error: unknown): (typeof FILE_ERRORS)[number] | undefined {
  const { code, errcode, message } = error as Partial<Record<string, unknown>>;
  const isNamed = (name: string) => String(code).startsWith(`SQLITE_${name}`);
  const fromMessage = /unable to open|directory does not exist/i.test(String(message))
    ? 14
    : undefined;
  const number = typeof errcode === "number" ? errcode & 0xff : fromMessage;
  return FILE_ERRORS.find(([known, name]) => known === number || isNamed(name));
}

/** Whether the error, or its cause, says that another connection has locked the file. */
export function isBusy(error: unknown): boolean {
  const { cause = error } = error as { cause?: unknown };
  return fileErrorOf(Object(cause))?.[1] === "BUSY";
}

/** Calls `body`, which uses a caller's connection, and turns a busy error into one with advice. */
export function explainingBusy<T>(body: () => T): T {
  try {
    return body();
  } catch (error) {
    if (isStoreError(error) || !isBusy(error)) throw error;
    throw new StoreError(
      "inUse",
      "the transaction cannot write, because another connection is writing or has written " +
        "since its first read",
      'run "pragma busy_timeout = 5000" on your connection, and start with "begin immediate"',
      error,
    );
  }
}

/** Wraps a file error in a `StoreError`, and returns any other unchanged. */
export function explained(error: unknown): unknown {
  const { message = "" } = error as Partial<Error>;
  if (message.startsWith("no such index: mesh_")) {
    const help = "restart the scheduler, which creates the index again";
    return new StoreError("damaged", `SQLite: ${message}`, help, error);
  }
  const known = fileErrorOf(error);
  if (known === undefined) return error;
  const [, , code, help] = known;
  return new StoreError(code, `SQLite: ${message}`, help, error);
}
