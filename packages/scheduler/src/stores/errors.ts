import { hasBrand, setBrand } from "@mesh/input";

const BRAND = /* @__PURE__ */ Symbol.for("@mesh/scheduler/StoreError");

/** Why the database cannot be used. Codes are stable; messages are not. */
export type StoreErrorCode =
  | "noDriver"
  | "inUse"
  | "newer"
  | "full"
  | "notWritable"
  | "damaged"
  | "unreachable"
  | "notOpen"
  | "locked"
  | "poolExhausted"
  | "permissionDenied"
  | "missingTables"
  | "authentication"
  | "failed";

/** The database cannot be used. `cause` is the driver's error. No write is partial. */
export class StoreError extends Error {
  override readonly name = "StoreError";
  readonly code: StoreErrorCode;
  /** What is wrong. The message has `help`, too. */
  readonly reason: string;
  /** What to do. */
  readonly help: string;

  constructor(code: StoreErrorCode, reason: string, help: string, cause?: unknown) {
    super(`${reason}\nhelp: ${help}`, { cause });
    this.code = code;
    this.reason = reason;
    this.help = help;
    setBrand(this, BRAND);
  }
}

/** Faults of the connection in our words; everything else passes as it is. */
export function unreachable(error: unknown, database: string, help: string): unknown {
  if (isStoreError(error) || !isUnreachable(error)) return error;
  const { message, code } = error as { message?: unknown; code?: unknown };
  const reason = `${database} cannot be reached: ${String(message || code)}`;
  return new StoreError("unreachable", reason, help, error);
}

/** True for a `StoreError`, also one of another copy of this package or another realm. */
export function isStoreError(error: unknown): error is StoreError {
  return hasBrand(error, BRAND);
}

/** A migration that failed, and was undone. */
export function migrationError(what: string, error: unknown): unknown {
  if (isStoreError(error)) return error;
  const reason = `${what} cannot be created or migrated: ${(error as Error).message}`;
  const help = "correct that and start again: nothing was changed";
  return new StoreError("failed", reason, help, error);
}

/** Codes of Node.js for a broken connection, and PostgreSQL's for one that it ends or refuses. */
function isUnreachable(error: unknown): boolean {
  const { code, message } = (error ?? {}) as { code?: unknown; message?: unknown };
  if (typeof code === "string" && /^(E[A-Z]+|08\w{3}|57P0\d|53300)$/.test(code)) return true;
  const said = /connection (terminated|ended)|timeout exceeded|read timeout|is not queryable/i;
  return typeof message === "string" && said.test(message);
}

/** Somebody else changed a Job that this transaction was about to change: it begins anew. */
export class LostRaceError extends Error {
  override readonly name = "LostRaceError";
  readonly code = "lostRace";
}
