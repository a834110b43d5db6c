import type { MeshClient } from "@mesh/protocol";
import type { Ask } from "../client/retry.ts";
import { printable } from "../output/paint.ts";

/** How output is read, and where it goes. */
export interface Printing {
  readonly client: MeshClient;
  readonly ask: Ask;
  /** Takes one line of output. */
  readonly print: (line: string) => void;
  /** Leaves out what was printed before this instant. */
  readonly since?: number | undefined;
  /** Ends it at once, with a failure. */
  readonly signal?: AbortSignal | undefined;
  /** A pending prompt, which must end before anything more is printed. */
  readonly pendingPrompt?: (() => Promise<unknown> | undefined) | undefined;
}

/** The timeout of the long poll for output. */
const WAIT_SECONDS = 20;

/**
 * Prints a run's output in whole lines; with `over`, also new output until that aborts. An
 * unterminated line is printed at the end. Returns whether there was any output.
 */
export async function printOutput(
  { client, ask, print, since = 0, signal, pendingPrompt }: Printing,
  run: string,
  over?: AbortSignal,
): Promise<boolean> {
  let rest = "";
  const end = (): void => {
    if (rest !== "") print(printable(rest));
    rest = "";
  };
  const ends = [signal, over].filter((one) => one !== undefined);
  for (let from = 0; ; ) {
    // What it printed last is on the server before the report of its end.
    const isLast = over === undefined || over.aborted;
    const gone = isLast ? signal : AbortSignal.any(ends);
    const waitSeconds = isLast ? 0 : WAIT_SECONDS;
    const question = () => client.output(run, { from, waitSeconds, signal: gone });
    const pieces = await ask(question, gone).catch((error: unknown) => {
      if (isLast || !over.aborted) throw error;
      return [];
    });
    await pendingPrompt?.();
    signal?.throwIfAborted();
    for (const { number, at, text, cut = 0 } of pieces) {
      from = number + 1;
      if (at < since) continue;
      if (cut > 0) {
        end();
        print(`… ${cut} characters truncated …`);
      }
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) print(printable(line.replace(/\r$/, "")));
    }
    if (pieces.length > 0 || !isLast) continue;
    end();
    return from > 0;
  }
}
