import { type Check, oneOf, textUpTo, wholeNumber } from "@mesh/input";

// The values that a report about the end of a task may contain.

/** Exit codes have 32 bits. Some systems report them as signed numbers, others as unsigned ones. */
export const MIN_CODE = -0x8000_0000;
export const MAX_CODE = 0xffff_ffff;

/** The maximum length of a report's message, in bytes of UTF-8. */
export const MAX_MESSAGE = 4096;

export const failureReasons: readonly string[] = [
  "nodeLost",
  "outOfMemory",
  "neverStarted",
  "deadlineExceeded",
  "engineError",
  "unknown",
];

export const exitCode: Check = /* @__PURE__ */ wholeNumber(MIN_CODE, MAX_CODE);
export const failureReason: Check = /* @__PURE__ */ oneOf(failureReasons);
export const message: Check = /* @__PURE__ */ textUpTo(MAX_MESSAGE);
