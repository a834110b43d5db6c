import type { Diagnostic } from "./diagnostic.ts";

/** An error with diagnostics, in JSON. */
export type DiagnosticData = {
  readonly name: string;
  readonly message: string;
  readonly diagnostics: readonly Diagnostic[];
};

/** An error that lists all problems, as data in `diagnostics` and in words in its message. */
export class DiagnosticError extends Error {
  /** The code of the first error in `diagnostics`. */
  readonly code: string;
  readonly diagnostics: readonly Diagnostic[];

  /** `brand` marks the kind of error, as in {@link setBrand}. */
  constructor(brand: symbol, headline: string, diagnostics: readonly Diagnostic[]) {
    super(describeProblems(headline, diagnostics));
    this.code = diagnostics.find(({ severity }) => severity === "error")?.code ?? "invalidArgument";
    this.diagnostics = diagnostics;
    setBrand(this, brand);
  }

  toJSON(): DiagnosticData {
    return { name: this.name, message: this.message, diagnostics: this.diagnostics };
  }
}

/** A headline, and a line or two about each problem. */
export function describeProblems(headline: string, diagnostics: readonly Diagnostic[]): string {
  const many = diagnostics.length > 1 ? ` (${diagnostics.length} problems)` : "";
  return `${headline}${many}${diagnostics.map(describe).join("")}`;
}

function describe({ pointer, message, found, help, advice }: Diagnostic): string {
  const where = pointer ? `${pointer}: ` : "";
  const what = found === undefined || message.includes(found) ? "" : `, found ${found}`;
  const fix = (help ? `\n    help: ${help}` : "") + (advice ? `\n    advice: ${advice}` : "");
  return `\n  ${where}${message}${what}${fix}`;
}

/**
 * Marks an error with a symbol from `Symbol.for`, so that {@link hasBrand} recognises it. It also
 * works between the ESM and the CommonJS copy of a package, where `instanceof` fails.
 */
export function setBrand(error: Error, brand: symbol): void {
  Object.defineProperty(error, brand, { value: true });
}

export function hasBrand(error: unknown, brand: symbol): boolean {
  return typeof error === "object" && error !== null && brand in error;
}
