import { type Diagnostic, DiagnosticError, hasBrand, type ParseResult } from "@mesh/input";

const BRAND = /* @__PURE__ */ Symbol.for("@mesh/declaration/DeclarationError");

/**
 * The error that `parseManifest`, `parseImageReference` and `parseQuantity` throw. `diagnostics`
 * has every problem that was found.
 */
export class DeclarationError extends DiagnosticError {
  override readonly name = "DeclarationError";

  constructor(diagnostics: readonly Diagnostic[]) {
    super(BRAND, "invalid input", diagnostics);
  }
}

/** Whether `error` is a `DeclarationError`, even if another copy of this package created it. */
export function isDeclarationError(error: unknown): error is DeclarationError {
  return hasBrand(error, BRAND);
}

/** The value of a `ParseResult`. Throws a `DeclarationError` if it has problems instead. */
export function unwrap<T>(parsed: ParseResult<T>): T {
  if (parsed.ok) return parsed.value;
  throw new DeclarationError(parsed.diagnostics);
}
