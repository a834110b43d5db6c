import { classNameOf, isPlainMap } from "./value-kind.ts";

/**
 * A position in the source. `offset` counts UTF-16 units from 0; `line` and `column` count from 1.
 */
export type Position = {
  readonly offset: number;
  readonly line: number;
  readonly column: number;
};

/** An error or a warning about an input. */
export interface Diagnostic {
  /** The kind of problem. A code keeps its meaning in later releases; a message may change. */
  readonly code: string;
  readonly severity: "error" | "warning";
  readonly message: string;
  /** JSON pointer (RFC 6901) to the value that is wrong, if the input is structured data. */
  readonly pointer?: string;
  /** The part of the text that is wrong. `end` is the position after its last character. */
  readonly range?: { readonly start: Position; readonly end: Position };
  /** The value that was found, as it is written in the input. */
  readonly found?: string;
  /** The values or names that are allowed instead. */
  readonly allowed?: readonly string[];
  /** How the person who wrote the input can correct it. */
  readonly help?: string;
  /** What a reader who can change other settings may do instead, such as choosing a dialect. */
  readonly advice?: string;
  readonly related?: readonly Diagnostic[];
}

/** The result of a `safeParse…` function: the value and its warnings, or the errors. */
export type ParseResult<T> =
  | { readonly ok: true; readonly value: T; readonly warnings: readonly Diagnostic[] }
  | { readonly ok: false; readonly diagnostics: readonly Diagnostic[] };

/** A diagnostic for an error in structured data. */
export function problem(
  code: string,
  pointer: string,
  message: string,
  more: Pick<Diagnostic, "found" | "allowed" | "help" | "advice"> = {},
): Diagnostic {
  return { code, severity: "error", message, pointer, ...more };
}

/** A value as it is shown in a message: at most 60 characters; only the kind of an object. */
export function quote(value: unknown): string {
  if (Array.isArray(value)) return `a list of ${value.length}`;
  if (isPlainMap(value)) return "a map";
  if (typeof value === "object" && value !== null) return `an instance of ${classNameOf(value)}`;
  if (typeof value === "bigint") return "a BigInt";
  if (typeof value === "function") return "a function";
  const text = typeof value === "string" ? JSON.stringify(value) : String(value);
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
}
