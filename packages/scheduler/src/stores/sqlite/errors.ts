import { StoreError, type StoreErrorCode } from "../../model/errors.ts";

/** What can go wrong with a file, by SQLite's number and name, and how to mend it. */
const FAULTS: readonly (readonly [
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

/** One driver gives the number of a fault, another its name, and some only say it. */
function faultOf(error: unknown): (typeof FAULTS)[number] | undefined {
  const { code, errcode, message } = error as Partial<Record<string, unknown>>;
  const isNamed = (name: string) => String(code).startsWith(`SQLITE_${name}`);
  const said = /unable to open|directory does not exist/i.test(String(message)) ? 14 : undefined;
  const number = typeof errcode === "number" ? errcode & 0xff : said;
  return FAULTS.find(([known, name]) => known === number || isNamed(name));
}

/** Whether somebody else has the file just now. */
export const isBusy = (error: unknown): boolean => faultOf(error)?.[1] === "BUSY";

/** A fault of the file in our words; everything else passes as it is. */
export function explained(error: unknown): unknown {
  const { message = "" } = error as Partial<Error>;
  if (message.startsWith("no such index: mesh_")) {
    const help = "restart the scheduler, which creates the index again";
    return new StoreError("damaged", `SQLite: ${message}`, help, error);
  }
  const fault = faultOf(error);
  if (fault === undefined) return error;
  const [, , code, help] = fault;
  return new StoreError(code, `SQLite: ${message}`, help, error);
}
