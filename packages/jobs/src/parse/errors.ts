import { type Diagnostic, DiagnosticError, hasBrand } from "@mesh/input";

const SPEC = /* @__PURE__ */ Symbol.for("@mesh/jobs/JobSpecError");
const TRANSITION = /* @__PURE__ */ Symbol.for("@mesh/jobs/TransitionError");
const STATE = /* @__PURE__ */ Symbol.for("@mesh/jobs/StateError");

/** What `toJSON()` returns for an error of this package. */
export interface ErrorData {
  readonly name: string;
  readonly message: string;
  readonly diagnostics: readonly Diagnostic[];
}

/** Thrown for a spec that is not valid; `diagnostics` lists all its problems. */
export class JobSpecError extends DiagnosticError {
  override readonly name = "JobSpecError";

  constructor(diagnostics: readonly Diagnostic[]) {
    super(SPEC, "invalid job spec", diagnostics);
  }
}

/** Thrown for a value that is not an event, and for a task id that was used before. */
export class TransitionError extends DiagnosticError {
  override readonly name = "TransitionError";

  constructor(diagnostics: readonly Diagnostic[]) {
    super(TRANSITION, "invalid job event", diagnostics);
  }
}

/** Thrown for stored state that is malformed, is inconsistent or has an unknown `v`. */
export class StateError extends DiagnosticError {
  override readonly name = "StateError";

  constructor(diagnostics: readonly Diagnostic[]) {
    super(STATE, "stored job state is not valid", diagnostics);
  }
}

/** True for a `JobSpecError`, even if another copy of this package threw it. */
export function isJobSpecError(error: unknown): error is JobSpecError {
  return hasBrand(error, SPEC);
}

/** True for a `TransitionError`, even if another copy of this package threw it. */
export function isTransitionError(error: unknown): error is TransitionError {
  return hasBrand(error, TRANSITION);
}

/** True for a `StateError`, even if another copy of this package threw it. */
export function isStateError(error: unknown): error is StateError {
  return hasBrand(error, STATE);
}
