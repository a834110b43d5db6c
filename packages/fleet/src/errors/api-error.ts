import type { Diagnostic } from "@mesh/declaration";
import type { ErrorAnswer } from "@mesh/protocol";

const brand = Symbol.for("@mesh/fleet/Refusal");

/** A rejected request. Nothing was stored, and the response says why. */
export class Refusal extends Error {
  readonly [brand] = true;
  readonly status: number;
  readonly error: ErrorAnswer["error"];

  constructor(status: number, error: ErrorAnswer["error"]) {
    super(error.message);
    this.name = "Refusal";
    this.status = status;
    this.error = error;
  }
}

export function isRefusal(error: unknown): error is Refusal {
  return typeof error === "object" && error !== null && brand in error;
}

export function refusal(
  status: number,
  code: string,
  message: string,
  help?: string | undefined,
): Refusal {
  return new Refusal(status, { code, message, ...(help === undefined ? {} : { help }) });
}

const MAX_DIAGNOSTICS = 20;

/** A 400 response with the diagnostics. */
export function invalid(all: readonly Diagnostic[]): Refusal {
  const errors = all.filter(({ severity }) => severity === "error");
  const diagnostics = all.slice(0, MAX_DIAGNOSTICS);
  const [first] = errors;
  const more = errors.length > 1 ? `, and ${errors.length - 1} more` : "";
  const where = first?.pointer ? `${first.pointer}: ` : "";
  const message = first === undefined ? "the input is not valid" : where + first.message + more;
  return new Refusal(400, { code: first?.code ?? "invalid", message, diagnostics });
}
