import type { HostDeclaration } from "@mesh/declaration";
import { type Diagnostic, type HostBound, safeParseDeclaration } from "@mesh/declaration";
import { TEXT_LIMIT } from "../containers/exit-status.ts";

/** Why a declaration was rejected: the code and message of its first diagnostic. */
export interface Refusal {
  readonly code: string;
  readonly message: string;
  readonly diagnostics: readonly Diagnostic[];
}

export type ValidationResult =
  | { readonly ok: true; readonly declaration: HostDeclaration }
  | { readonly ok: false; readonly refusal: Refusal };

/**
 * Accepts a declaration that has a known format, is for this node, satisfies the host policy and
 * is not older than the last accepted one. A rejected declaration changes nothing.
 */
export function validateDeclaration(value: unknown, context: ValidationContext): ValidationResult {
  try {
    return validate(value, context);
  } catch (error) {
    // Only a stack overflow, caused by deep nesting, is expected here.
    if (!(error instanceof RangeError)) throw error;
    return reject("declaration.format", "it is nested too deeply");
  }
}

interface ValidationContext {
  readonly bound: HostBound;
  /** The newest generation that was accepted. */
  readonly generation: number;
}

function validate(value: unknown, { bound, generation }: ValidationContext): ValidationResult {
  const version = (value as { v?: unknown } | null)?.v;
  if (typeof value !== "object" || version !== 1) {
    return reject("declaration.format", `format version ${JSON.stringify(version)} is not known`);
  }
  const bytes = Buffer.byteLength(JSON.stringify(value));
  const { declarationBytes } = bound.maximum;
  if (bytes > declarationBytes) {
    return reject(TOO_LARGE, `${bytes} bytes are more than the ${declarationBytes} allowed here`);
  }
  const parsed = safeParseDeclaration(value, bound);
  if (!parsed.ok) {
    const [first] = parsed.diagnostics;
    const message = `${first?.message ?? "it is not allowed"} (${first?.pointer ?? "/"})`;
    return reject(first?.code ?? "declaration.format", message, parsed.diagnostics);
  }
  if (parsed.value.generation < generation) {
    const message = `generation ${parsed.value.generation} is older than ${generation}`;
    return reject("declaration.stale", message);
  }
  return { ok: true, declaration: parsed.value };
}

export const TOO_LARGE = "declaration.too-large";

function reject(
  code: string,
  message: string,
  diagnostics: readonly Diagnostic[] = [],
): Extract<ValidationResult, { ok: false }> {
  // What is quoted may be of any length; a status is not.
  return { ok: false, refusal: { code, message: message.slice(0, TEXT_LIMIT), diagnostics } };
}
