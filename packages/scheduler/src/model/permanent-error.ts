import { hasBrand, setBrand } from "@mesh/input";

const BRAND = /* @__PURE__ */ Symbol.for("@mesh/scheduler/PermanentError");

/** Thrown by a handler, fails its Job without a retry. */
export class PermanentError extends Error {
  override name = "PermanentError";

  constructor(message?: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    setBrand(this, BRAND);
  }
}

/** Also true for an error of another copy of this package. A handler can throw any value. */
export function isPermanentError(error: unknown): boolean {
  try {
    return hasBrand(error, BRAND);
  } catch {
    return false;
  }
}
