import type { Diagnostic } from "@mesh/declaration";
import type { ApiError } from "@mesh/protocol";
import { isApiError, isLinkError } from "@mesh/protocol";
import type { Paint } from "../output/paint.ts";
import { printable } from "../output/paint.ts";
import { CommandError, type Failure, isCommandError } from "./command-error.ts";

/** A failure as it is told: lines for a person, data for `-o json`, and the exit code. */
interface ToldFailure {
  readonly exitCode: number;
  readonly lines: readonly string[];
  readonly data?: unknown;
}

/**
 * Puts whatever a command threw into words. Every failure has one line that says what is wrong
 * and, where there is one, a line that says how to go on; a stack is shown only for a fault of
 * `mesh` itself.
 */
export function tellFailure(error: unknown, paint: Paint): ToldFailure {
  const usage = usageExit(error);
  if (usage !== undefined) return { exitCode: usage, lines: [] };
  const failure = failureOf(error);
  if (failure !== undefined) {
    const { exitCode, message, help, frames = [], framesOnly = false } = failure;
    const told = frameLines(frames, paint);
    const own = failureLines(message, help, paint).slice(framesOnly ? 1 : 0);
    return {
      exitCode,
      lines: framesOnly && help === undefined ? told.slice(0, -1) : [...told, ...own],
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

/** What a command refused, or the server, or that none answered; nothing for a fault of `mesh`. */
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

/** The exit code of what the parser of the command line threw, which has told it already. */
function usageExit(error: unknown): number | undefined {
  const { code, exitCode } = (error ?? {}) as { code?: unknown; exitCode?: unknown };
  if (typeof code !== "string" || !code.startsWith("commander.")) return undefined;
  return exitCode === 0 ? 0 : 2;
}

/** Statuses that say the request's content is wrong, so that sending it again cannot help. */
const badContent: ReadonlySet<number> = new Set([400, 413, 415, 422]);

/**
 * A server's refusal as a failure of the command, about `subject` if there were several things.
 * One fault is told in a line; several are listed, since there is no text of ours to point into.
 */
export function refused(error: ApiError, subject?: string): CommandError {
  const { code, message, help, diagnostics } = error.error;
  const faults = (diagnostics ?? []).filter(({ severity }) => severity === "error");
  const [first, ...others] = faults;
  const about = subject === undefined ? "" : `${subject}: `;
  const listed = others.length > 0 ? faults.map(findingLine) : [];
  const one = first !== undefined && others.length === 0 ? first : undefined;
  return new CommandError({
    exitCode: badContent.has(error.status) ? 2 : 1,
    code,
    message: about + (one?.message ?? message),
    help: helpHere[code] ?? help ?? one?.help ?? helpFor(error.status),
    diagnostics,
    frames: listed.length === 0 ? [] : [listed.join("\n")],
  });
}

function findingLine({ pointer, message, help }: Diagnostic): string {
  const place = pointer === undefined || pointer === "" ? "" : `${pointer}: `;
  return printable(`${place}${message}${help === undefined ? "" : ` (${help})`}`);
}

/** How to go on at a command line, where the server's own words are those of its API. */
const helpHere: Readonly<Record<string, string>> = {
  "job.differs": "add --replace to replace it, or use another name",
  "auth.token": "pass an operator token with --token or MESH_TOKEN",
};

function helpFor(status: number): string | undefined {
  if (status === 403) return "permission denied: use an operator token";
  return undefined;
}
