// What the process is told while it runs: standard input, answers of a person, signals.
import type { AskOptions } from "./surroundings.ts";

export async function readStdin(): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  for await (const chunk of process.stdin) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

/** What starts `mesh`, such as npx, sends on a Ctrl-C that the terminal has sent to both. */
const SAME_KEY_MS = 200;

let isListening = false;
const waiting: ((signal: string) => void)[] = [];

/** The next SIGINT, SIGTERM or SIGHUP; one that nobody waits for ends the process at once. */
export function stopAsked(): Promise<string> {
  return new Promise((resolve) => {
    waiting.push(resolve);
    if (isListening) return;
    isListening = true;
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      let lastAt = Number.NEGATIVE_INFINITY;
      process.on(signal, () => {
        const isSame = performance.now() - lastAt < SAME_KEY_MS;
        lastAt = performance.now();
        if (isSame) return;
        if (waiting.length === 0) process.exit(1);
        for (const told of waiting.splice(0)) told(signal);
      });
    }
  });
}

let isReaderGone = false;

/**
 * Nobody reads standard output any more, as after `| head -1`. Work that is followed hears of it
 * as of a signal, so that it does not run on unnoticed; any other command has done its part.
 */
export function readerGone(): void {
  if (isReaderGone) return;
  isReaderGone = true;
  if (waiting.length === 0) process.exit(0);
  for (const told of waiting.splice(0)) told("SIGPIPE");
}

/** A line that a person types. */
export async function ask(
  question: string,
  { isHidden = false, signal }: AskOptions = {},
): Promise<string | undefined> {
  const { createInterface } = await import("node:readline/promises");
  const { Writable } = await import("node:stream");
  process.stderr.write(question);
  // As a terminal, the system shows no key, and Ctrl-C is a key and no signal. What would show the
  // keys instead goes nowhere.
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: process.stdin, output, terminal: isHidden });
  const closed = new Promise<undefined>((resolve) => lines.once("close", () => resolve(undefined)));
  const typed = lines.question("", signal === undefined ? {} : { signal }).catch(() => undefined);
  return Promise.race([typed, closed]).finally(() => {
    lines.close();
    if (isHidden) process.stderr.write("\n");
  });
}
