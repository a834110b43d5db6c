import { isScheduleSpecError } from "@mesh/concurrency";
import { hasBrand, setBrand } from "@mesh/input";
import { isJobSpecError } from "@mesh/jobs";

const CALL_ERROR = /* @__PURE__ */ Symbol.for("@mesh/scheduler/CallError");

/** Why a call was refused. Codes are stable; messages are not. */
export type CallErrorCode =
  "conflict" | "invalidArgument" | "invalidTransaction" | "limitExceeded" | "notFound" | "timeout";

/** The error with which the scheduler refused a call. Nothing was stored. */
export interface CallError extends Error {
  /** For an invalid Job or schedule, the code of its first problem, such as `limit.range`. */
  readonly code: CallErrorCode | `${string}.${string}`;
}

/** True for a refused call, also from another copy of this package or another realm. */
export function isCallError(error: unknown): error is CallError {
  return hasBrand(error, CALL_ERROR) || isJobSpecError(error) || isScheduleSpecError(error);
}

export function typeError(code: CallErrorCode, message: string): CallError {
  return withCode(new TypeError(message), code);
}

export function rangeError(code: CallErrorCode, message: string): CallError {
  return withCode(new RangeError(message), code);
}

function withCode(error: Error, code: CallErrorCode): CallError {
  setBrand(error, CALL_ERROR);
  return Object.assign(error, { code });
}

export const unknownJob = ({ id, namespace }: Record<"id" | "namespace", string>): Error =>
  rangeError("notFound", `there is no Job ${id} in ${namespace}`);

const STORE_ERROR = /* @__PURE__ */ Symbol.for("@mesh/scheduler/StoreError");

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
    setBrand(this, STORE_ERROR);
  }
}

/** True for a `StoreError`, also one of another copy of this package or another realm. */
export function isStoreError(error: unknown): error is StoreError {
  return hasBrand(error, STORE_ERROR);
}

/** A migration that failed, and was undone. */
export function migrationError(what: string, error: unknown): unknown {
  if (isStoreError(error)) return error;
  const reason = `${what} cannot be created or migrated: ${(error as Error).message}`;
  const help = "correct that and start again: nothing was changed";
  return new StoreError("failed", reason, help, error);
}

/** Another transaction changed a Job that this one was about to change, so this one is retried. */
export class LostRaceError extends Error {
  override readonly name = "LostRaceError";
  readonly code = "lostRace";
}

const PERMANENT_ERROR = /* @__PURE__ */ Symbol.for("@mesh/scheduler/PermanentError");

/** Thrown by a handler, fails its Job without a retry. */
export class PermanentError extends Error {
  override name = "PermanentError";

  constructor(message?: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    setBrand(this, PERMANENT_ERROR);
  }
}

/** Thrown by `children` when a child has finally failed or was cancelled. `cause` is its error. */
export class ChildFailedError extends PermanentError {
  override name = "ChildFailedError";
  readonly code = "childFailed";
  readonly childId: string;
  /** The child's position in the list. */
  readonly index: number;

  constructor(
    message: string,
    options: { readonly childId: string; readonly index: number; readonly cause?: unknown },
  ) {
    super(message, options);
    this.childId = options.childId;
    this.index = options.index;
  }
}

/** Also true for an error of another copy of this package. A handler can throw any value. */
export function isPermanentError(error: unknown): boolean {
  try {
    return hasBrand(error, PERMANENT_ERROR);
  } catch {
    return false;
  }
}

/** Thrown by a step whose function has not finished within its `timeoutSeconds`. */
export class StepTimeoutError extends Error {
  override name = "StepTimeoutError";
  readonly code = "stepTimeout";
}
