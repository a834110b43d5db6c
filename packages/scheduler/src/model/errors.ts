import { hasBrand, setBrand } from "@mesh/input";

const BRAND = /* @__PURE__ */ Symbol.for("@mesh/scheduler/CallError");

/** Why a call was refused. Codes are stable; messages are not. */
export type CallErrorCode =
  | "conflict"
  | "invalidArgument"
  | "invalidTransaction"
  | "limitExceeded"
  | "notFound"
  | "timeout";

/** A `TypeError` or `RangeError` with which the scheduler refused a call. Nothing was stored. */
export interface CallError extends Error {
  readonly code: CallErrorCode;
}

/** True for a refused call, also from another copy of this package or another realm. */
export function isCallError(error: unknown): error is CallError {
  return hasBrand(error, BRAND);
}

export function typeError(code: CallErrorCode, message: string): CallError {
  return withCode(new TypeError(message), code);
}

export function rangeError(code: CallErrorCode, message: string): CallError {
  return withCode(new RangeError(message), code);
}

function withCode(error: Error, code: CallErrorCode): CallError {
  setBrand(error, BRAND);
  return Object.assign(error, { code });
}
