import { type Diagnostic, DiagnosticError, hasBrand } from "@mesh/input";

const SPEC = /* @__PURE__ */ Symbol.for("@mesh/concurrency/ScheduleSpecError");
const STATE = /* @__PURE__ */ Symbol.for("@mesh/concurrency/ScheduleStateError");

/** Thrown for a spec that is not valid; `diagnostics` lists all its problems. */
export class ScheduleSpecError extends DiagnosticError {
  override readonly name = "ScheduleSpecError";

  constructor(diagnostics: readonly Diagnostic[]) {
    super(SPEC, "invalid schedule", diagnostics);
  }
}

/** Thrown for stored data that is malformed, is inconsistent or has an unknown version. */
export class ScheduleStateError extends DiagnosticError {
  override readonly name = "ScheduleStateError";

  constructor(what: string, diagnostics: readonly Diagnostic[]) {
    super(STATE, `this ${what} cannot be read`, diagnostics);
  }
}

/** True for a `ScheduleSpecError`, even if another copy of this package threw it. */
export function isScheduleSpecError(error: unknown): error is ScheduleSpecError {
  return hasBrand(error, SPEC);
}

/** True for a `ScheduleStateError`, even if another copy of this package threw it. */
export function isScheduleStateError(error: unknown): error is ScheduleStateError {
  return hasBrand(error, STATE);
}
