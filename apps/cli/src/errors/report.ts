import type { Diagnostic } from "@mesh/declaration";
import type { ApiError } from "@mesh/protocol";
import { isApiError, isLinkError } from "@mesh/protocol";
import type { Paint } from "../output/paint.ts";
import { printable } from "../output/paint.ts";
import { CommandError, type Failure, isCommandError } from "./command-error.ts";

/** A formatted error: lines for text output, data for `-o json`, and the exit code. */
interface FormattedFailure {
  readonly exitCode: number;
  readonly lines: readonly string[];
  readonly data?: unknown;
}

/**
 * Formats whatever a command threw: one line for the error, and one for its help if it has any. A
 * stack is shown only for a bug in `mesh` itself.
 */
export function formatFailure(error: unknown, paint: Paint): FormattedFailure {
  const usage = usageExit(error);
  if (usage !== undefined) return { exitCode: usage, lines: [] };
  const failure = failureOf(error);
  if (failure !== undefined) {
    const { exitCode, message, help, frames = [], framesOnly = false } = failure;
    const framed = frameLines(frames, paint);
    const own = failureLines(message, help, paint).slice(framesOnly ? 1 : 0);
    return {
      exitCode,
      lines: framesOnly && help === undefined ? framed.slice(0, -1) : [...framed, ...own],
      data: new CommandError(failure).toJSON(),
    };
  }
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  const message = `internal error: ${text}`;
  return {
    exitCode: 1,
    lines: failureLines(message, undefined, paint),
    data: { error: { code: "internal", message } },
  };
}

/** The failure behind a command, API or connection error; `undefined` for a bug in `mesh`. */
export function failureOf(error: unknown, subject?: string): Failure | undefined {
  if (isCommandError(error)) return error.failure;
  if (isApiError(error)) return refused(error, subject).failure;
  if (!isLinkError(error)) return undefined;
  const { code, message, help } = error;
  return { exitCode: 1, code, message, help: code === "link.refused" ? startOne : help };
}

/** Whether the server has nothing of that name; an unknown namespace is another failure. */
export function isNotFound(error: unknown): boolean {
  return isApiError(error) && error.error.code === "not-found";
}

const startOne =
  "start a server with `mesh dev`, " + "or select one with --server URL or MESH_SERVER";

/** `error: …` and `help: …`, in the colours of their meaning. */
export function failureLines(
  message: string,
  help: string | undefined,
  paint: Paint,
): readonly string[] {
  const lines = [`${paint("error:", "red")} ${printable(message)}`];
  return help === undefined ? lines : [...lines, `${paint("help:", "cyan")} ${printable(help)}`];
}

/** Errors quote misplaced arguments, and a database URL may contain a password. */
export function hideDatabaseUrl(text: string): string {
  return text.replace(/(postgres(?:ql)?:\/\/).*?('?)$/gim, "$1…$2");
}

/** Code frames with a blank line after each, their first word in the colour of its meaning. */
export function frameLines(frames: readonly string[], paint: Paint): readonly string[] {
  return frames.flatMap((frame) => [
    frame.replace(/^(error|warning)\[[^\]]*\]:/, (word) =>
      paint(word, word.startsWith("error") ? "red" : "yellow"),
    ),
    "",
  ]);
}

/** The exit code for an error of the argument parser, which has already printed it. */
function usageExit(error: unknown): number | undefined {
  const { code, exitCode } = (error ?? {}) as { code?: unknown; exitCode?: unknown };
  if (typeof code !== "string" || !code.startsWith("commander.")) return undefined;
  return exitCode === 0 ? 0 : 2;
}

/** Statuses that mean the request is invalid, so that retrying cannot help. */
const badContent: ReadonlySet<number> = new Set([400, 413, 415, 422]);

/**
 * Converts an API error to a command error, prefixed with `subject` if given. Several diagnostics
 * are listed one per line, because there is no source to show them in.
 */
export function refused(error: ApiError, subject?: string): CommandError {
  const { code, message, help, diagnostics } = error.error;
  const errors = (diagnostics ?? []).filter(({ severity }) => severity === "error");
  const [first, ...others] = errors;
  const about = subject === undefined ? "" : `${subject}: `;
  const listed = others.length > 0 ? errors.map(findingLine) : [];
  const one = first !== undefined && others.length === 0 ? first : undefined;
  return new CommandError({
    exitCode: badContent.has(error.status) ? 2 : 1,
    code,
    message: about + (one?.message ?? message),
    help: helpHere[code] ?? help ?? (one && fixOf(one)) ?? helpFor(error.status),
    diagnostics,
    frames: listed.length === 0 ? [] : [listed.join("\n")],
  });
}

/** The help of a diagnostic and its advice, for output that has one line for both. */
function fixOf({ help, advice }: Diagnostic): string | undefined {
  return advice === undefined ? help : `${help}; ${advice}`;
}

function findingLine(diagnostic: Diagnostic): string {
  const { pointer, message } = diagnostic;
  const help = fixOf(diagnostic);
  const place = pointer === undefined || pointer === "" ? "" : `${pointer}: `;
  return printable(`${place}${message}${help === undefined ? "" : ` (${help})`}`);
}

/** Help for the command line, which replaces the server's help for API clients. */
const helpHere: Readonly<Record<string, string>> = {
  "job.differs": "add --replace to replace it, or use another name",
  "auth.token": "pass an operator token with --token or MESH_TOKEN",
  "route.unknown": "upgrade the server if it is older than this CLI, or else check its URL",
  // Manifests are validated before they are sent, so this CLI knows the field.
  "shape.unknown-key": "upgrade the server, which is older than this CLI",
};

function helpFor(status: number): string | undefined {
  if (status === 403) return "permission denied: use an operator token";
  return undefined;
}
