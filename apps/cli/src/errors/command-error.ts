import type { Diagnostic } from "@mesh/declaration";

const brand = Symbol.for("@mesh/cli/CommandError");

/** The content of an error. `diagnostics` are shown as code frames, before the message. */
export interface Failure {
  /** 2 for invalid input and 1 for everything else. A followed Job supplies its own. */
  readonly exitCode: number;
  readonly code: string;
  readonly message: string;
  readonly help?: string | undefined;
  readonly diagnostics?: readonly Diagnostic[] | undefined;
  /** The diagnostics as text, where there is a source to point into. */
  readonly frames?: readonly string[] | undefined;
  /** Only the frames are printed; the message is for `-o json`. */
  readonly framesOnly?: boolean | undefined;
}

/** An expected error, which is printed with its help and without a stack. */
export class CommandError extends Error {
  readonly [brand] = true;
  readonly failure: Failure;

  constructor(failure: Failure) {
    super(failure.message);
    this.name = "CommandError";
    this.failure = failure;
  }

  toJSON(): {
    error: { code: string; message: string; help?: string; diagnostics?: readonly Diagnostic[] };
  } {
    const { code, message, help, diagnostics } = this.failure;
    return {
      error: {
        code,
        message,
        ...(help === undefined ? {} : { help }),
        ...(diagnostics === undefined ? {} : { diagnostics }),
      },
    };
  }
}

export function isCommandError(error: unknown): error is CommandError {
  return typeof error === "object" && error !== null && brand in error;
}

/** Bad input: an argument, an expression, a manifest (exit code 2). */
export function badInput(code: string, message: string, help?: string): CommandError {
  return new CommandError({ exitCode: 2, code, message, help });
}

/** Invalid input that diagnostics describe; `frames` show them in their source. */
export function badText(
  diagnostics: readonly Diagnostic[],
  frames: readonly string[],
  options: { readonly message?: string; readonly help?: string | undefined } = {},
): CommandError {
  return new CommandError({
    exitCode: 2,
    code: diagnostics[0]?.code ?? "input",
    message: options.message ?? diagnostics[0]?.message ?? "invalid input",
    framesOnly: options.message === undefined,
    help: options.help,
    diagnostics,
    frames,
  });
}

/** What cannot be done although the input is well-formed (exit code 1). */
export function cannot(code: string, message: string, help?: string): CommandError {
  return new CommandError({ exitCode: 1, code, message, help });
}
