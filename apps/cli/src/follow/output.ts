import type { Task } from "@mesh/jobs";
import type { MeshClient, OutputPiece } from "@mesh/protocol";
import type { Ask } from "../client/retry.ts";
import { outputLines } from "../describe/job.ts";
import { printable } from "../output/paint.ts";
import type { Context } from "../runtime/command-context.ts";
import type { Terminal } from "../runtime/surroundings.ts";

/** Where a run's output goes. */
export interface Destination {
  /** Takes one or more lines with their line breaks. A run's last line may have none. */
  readonly print: (text: string) => void;
  /** Whether it must get nothing but the run's own text, as a file or JSON must. */
  readonly isVerbatim: boolean;
}

/** How a run is followed: where its output goes, and what interrupts it. */
export interface Following extends Destination {
  readonly context: Context;
  readonly client: MeshClient;
  readonly ask: Ask;
  /** Whether the server hides the run's secrets. Without it, the output is exact. */
  readonly secrets?: "hide" | "show" | undefined;
  /** Leaves out what was printed before this instant. */
  readonly since?: number | undefined;
  /** Called when following has printed the existing output, which may end within a line. */
  readonly onCaughtUp?: ((isInLine: boolean) => void) | undefined;
  /** Ends it at once, with a failure. */
  readonly signal?: AbortSignal | undefined;
  /** Called when the Job has ended, which can be before all its output is printed. */
  readonly onJobEnd?: (() => void) | undefined;
  /** Called when a wait for pending output begins, and when it ends. */
  readonly onWait?: ((isWaiting: boolean) => void) | undefined;
  /** Ends that wait. */
  readonly stopWaiting?: AbortSignal | undefined;
  /** Called with each warning that the output is incomplete. */
  readonly onIncomplete?: (() => void) | undefined;
  /** A pending prompt, which must end before anything more is printed. */
  readonly pendingPrompt?: (() => Promise<unknown> | undefined) | undefined;
}

/** The timeout of the long poll for output. */
const WAIT_SECONDS = 20;
/** How long to wait for pending output. Its node may first have to send that of other runs. */
const PENDING_MS = 5 * 60_000;
const TAIL_LINES = 10;
const INCOMPLETE =
  "warning: the output is incomplete, and mesh logs will show the rest if its node delivers it";

type Page = Awaited<ReturnType<MeshClient["outputPage"]>>;

/** A standard stream as a destination: verbatim for a file or pipe, made safe for a terminal. */
export function destinationOf(terminal: Terminal, stream: "out" | "err"): Destination {
  const write = terminal.verbatim?.[stream];
  // A shell's `read` would drop a last line without a line break.
  const printWhole = (text: string): void => write?.(text.endsWith("\n") ? text : `${text}\n`);
  if (write !== undefined) return { print: printWhole, isVerbatim: true };
  const print = (text: string): void => terminal[stream](printable(text).replace(/\n$/, ""));
  return { print, isVerbatim: false };
}

/**
 * Prints a run's output in whole lines; with `over`, also new output until that aborts. An
 * unterminated line is printed at the end. Returns whether there was any output.
 */
export async function printOutput(
  following: Following,
  run: string,
  over?: AbortSignal,
): Promise<boolean> {
  const { context, client, ask, secrets, signal, onWait, stopWaiting, pendingPrompt } = following;
  const { surroundings, paint } = context;
  const lines = linePrinter(following);
  let from = 0;
  let tail: string | undefined;
  const printPage = async (waitSeconds: number, until?: AbortSignal): Promise<Page> => {
    const gone = AbortSignal.any([signal, until].filter((one) => one !== undefined));
    const question = () => client.outputPage(run, { from, secrets, waitSeconds, signal: gone });
    const page = await ask(question, gone).catch((error: unknown): Page => {
      if (!until?.aborted) throw error;
      return { items: [], isPending: true };
    });
    await pendingPrompt?.();
    signal?.throwIfAborted();
    tail = page.tail ?? tail;
    for (const piece of page.items) {
      lines.add(piece, piece.number > from);
      from = piece.number + 1;
    }
    return page;
  };
  if (over !== undefined && following.onCaughtUp !== undefined) {
    while ((await printPage(0)).items.length > 0);
    following.onCaughtUp(lines.isInLine());
  }
  while (over?.aborted === false) await printPage(WAIT_SECONDS, over);
  let page: Page;
  let hasWaited = false;
  do {
    page = await printPage(0);
    const deadline = surroundings.now() + PENDING_MS;
    while (
      page.isPending &&
      over !== undefined &&
      !stopWaiting?.aborted &&
      surroundings.now() < deadline
    ) {
      if (!hasWaited) surroundings.terminal.err(paint("waiting for the rest of the output", "dim"));
      hasWaited = true;
      onWait?.(true);
      page = await printPage(WAIT_SECONDS, stopWaiting);
    }
  } while (page.items.length > 0);
  onWait?.(false);
  lines.end();
  if (page.isPending) warnOfPending(following, tail);
  return from > 0;
}

/** Warns if an attempt ended because its node was lost, which may hold more of its output. */
export function warnOfLostNode({ context, onIncomplete }: Following, task: Task | undefined): void {
  if (task?.failureReason !== "nodeLost") return;
  onIncomplete?.();
  context.surroundings.terminal.err("warning: the node was lost, so the output may be incomplete");
}

/** The last lines go to standard error, because they may repeat output that was printed. */
function warnOfPending(
  { context: { surroundings }, onIncomplete }: Following,
  tail: string | undefined,
): void {
  onIncomplete?.();
  surroundings.terminal.err(INCOMPLETE);
  const lines = outputLines(tail, surroundings.terminal, "err").slice(-TAIL_LINES);
  if (lines.length > 0) surroundings.terminal.err("the output ends with:");
  for (const line of lines) surroundings.terminal.err(`  ${line}`);
}

function linePrinter({ context, print, isVerbatim, onIncomplete, since = 0 }: Following): {
  /** `followsGap` says that the server lacks the piece before it. */
  add(piece: OutputPiece, followsGap: boolean): void;
  end(): void;
  isInLine(): boolean;
} {
  let rest = "";
  const end = (): void => {
    if (rest !== "") print(rest);
    rest = "";
  };
  const add = ({ at, text, cut = 0 }: OutputPiece, followsGap: boolean): void => {
    if (at < since) return;
    if (cut > 0 || followsGap) {
      end();
      onIncomplete?.();
      const amount = `${cut || "some"} characters`;
      if (isVerbatim)
        context.surroundings.terminal.err(`warning: ${amount} of output were truncated`);
      else print(`… ${amount} truncated …\n`);
    }
    const linesEnd = text.lastIndexOf("\n") + 1;
    if (linesEnd > 0) {
      // A write for each line would take many seconds in a flood, and delay signals.
      print(rest + text.slice(0, linesEnd));
      rest = "";
    }
    rest += text.slice(linesEnd);
  };
  return { add, end, isInLine: () => rest !== "" };
}
