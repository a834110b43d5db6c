import type { MeshClient, OutputPiece } from "@mesh/protocol";
import type { Ask } from "../client/retry.ts";
import { printable } from "../output/paint.ts";
import type { Context } from "../runtime/command-context.ts";

/** How output is read, and where it goes. */
export interface Following {
  readonly context: Context;
  readonly client: MeshClient;
  readonly ask: Ask;
  /** Takes one line of output. */
  readonly print: (line: string) => void;
  /** Leaves out what was printed before this instant. */
  readonly since?: number | undefined;
  /** Ends it at once, with a failure. */
  readonly signal?: AbortSignal | undefined;
  /** Called when the Job has ended, which can be before all its output is printed. */
  readonly onJobEnd?: (() => void) | undefined;
  /** Ends the wait for output that is pending after the run's end. */
  readonly stopWaiting?: AbortSignal | undefined;
  /** A pending prompt, which must end before anything more is printed. */
  readonly pendingPrompt?: (() => Promise<unknown> | undefined) | undefined;
}

/** The timeout of the long poll for output. */
const WAIT_SECONDS = 20;
/** How long to wait for pending output. Its node may first have to send that of other runs. */
const PENDING_MS = 5 * 60_000;
const INCOMPLETE =
  "warning: the output is incomplete, and mesh logs will show the rest if its node delivers it";

type Page = Awaited<ReturnType<MeshClient["outputPage"]>>;

/**
 * Prints a run's output in whole lines; with `over`, also new output until that aborts. An
 * unterminated line is printed at the end. Returns whether there was any output.
 */
export async function printOutput(
  following: Following,
  run: string,
  over?: AbortSignal,
): Promise<boolean> {
  const { context, client, ask, signal, stopWaiting, pendingPrompt } = following;
  const { s, paint } = context;
  const lines = linePrinter(following);
  let from = 0;
  const printPage = async (waitSeconds: number, until?: AbortSignal): Promise<Page> => {
    const gone = AbortSignal.any([signal, until].filter((one) => one !== undefined));
    const question = () => client.outputPage(run, { from, waitSeconds, signal: gone });
    const page = await ask(question, gone).catch((error: unknown): Page => {
      if (!until?.aborted) throw error;
      return { items: [], isPending: true };
    });
    await pendingPrompt?.();
    signal?.throwIfAborted();
    for (const piece of page.items) {
      from = piece.number + 1;
      lines.add(piece);
    }
    return page;
  };
  while (over?.aborted === false) await printPage(WAIT_SECONDS, over);
  let page: Page;
  let hasWaited = false;
  do {
    page = await printPage(0);
    const deadline = s.now() + PENDING_MS;
    while (page.isPending && over !== undefined && !stopWaiting?.aborted && s.now() < deadline) {
      if (!hasWaited) s.terminal.err(paint("waiting for the rest of the output", "dim"));
      hasWaited = true;
      page = await printPage(WAIT_SECONDS, stopWaiting);
    }
  } while (page.items.length > 0);
  lines.end();
  if (page.isPending) s.terminal.err(INCOMPLETE);
  return from > 0;
}

function linePrinter({ print, since = 0 }: Following): {
  add(piece: OutputPiece): void;
  end(): void;
} {
  let rest = "";
  const end = (): void => {
    if (rest !== "") print(printable(rest));
    rest = "";
  };
  const add = ({ at, text, cut = 0 }: OutputPiece): void => {
    if (at < since) return;
    if (cut > 0) {
      end();
      print(`… ${cut} characters truncated …`);
    }
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) print(printable(line.replace(/\r$/, "")));
  };
  return { add, end };
}
