const brand = Symbol.for("@mesh/host/EngineError");

/**
 * `neverStarted`: this container cannot start. `unavailable`: the engine does not respond.
 * `refused`: it rejected a call that must eventually succeed, such as a stop, a removal, or the
 * start of a container whose own settings are not at fault.
 */
export type EngineErrorCode = "neverStarted" | "unavailable" | "refused";

export class EngineError extends Error {
  readonly [brand] = true;
  readonly code: EngineErrorCode;

  constructor(code: EngineErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "EngineError";
    this.code = code;
  }

  toJSON(): { name: string; code: EngineErrorCode; message: string } {
    return { name: this.name, code: this.code, message: this.message };
  }
}

export function isEngineError(error: unknown): error is EngineError {
  return typeof error === "object" && error !== null && brand in error;
}

/** The text of anything that was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
