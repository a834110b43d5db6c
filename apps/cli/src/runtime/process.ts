// The process that `mesh` runs in: its environment, standard streams and signals.
import { systemZones } from "@mesh/zones";
import { localZoneOf } from "./local-zone.ts";
import type { AskOptions, Surroundings } from "./surroundings.ts";
import { terminalOf } from "./terminal.ts";

/** Runs this process's command line, and sets its exit code. */
export async function runInProcess(
  run: (argv: readonly string[], surroundings: Surroundings) => Promise<number>,
): Promise<void> {
  const zones = systemZones();
  // The user's zone must be read before the process switches to UTC.
  const localZone = localZoneOf(zones, process.env);
  const zoneVariable = process.env.TZ;
  // date-fns-tz is right for every instant only in a process that runs in UTC.
  process.env.TZ = "UTC";

  let stopsWithReader = false;
  const surroundings: Surroundings = {
    env: process.env,
    nodeVersion: process.version,
    processId: process.pid,
    workingDirectory: process.cwd(),
    localZone,
    zoneVariable,
    zones,
    terminal: terminalOf(process.stdout, process.stderr, process.env),
    fetch,
    now: () => Date.now(),
    newId: () => crypto.randomUUID(),
    readStdin,
    stopAsked,
    stopWithReader: () => {
      stopsWithReader = true;
    },
    // A getter, because opening standard input is slow and few commands prompt.
    get ask() {
      return process.stdin.isTTY && process.stderr.isTTY ? ask : undefined;
    },
  };

  let hasWriteFailed = false;
  process.stdout.on("error", (error: { code?: string }) => {
    // A reader that has gone (`mesh get jobs | head -1`) is no failure, but a full disk is.
    if (!hasWriteFailed && error.code !== "EPIPE" && error.code !== "ECONNRESET") {
      hasWriteFailed = true;
      process.stderr.write(`error: cannot write to standard output (${error.code})\n`);
    }
    if (!stopsWithReader) return;
    if (hasWriteFailed) process.exit(1);
    readerGone();
  });
  process.once("exit", () => {
    const isCutShort = isTerminated && process.stdout.writableLength > 0;
    if (hasWriteFailed || isCutShort) process.exitCode ||= 1;
  });
  // After `2>&1 | head -1`, a message that cannot be written must not prevent a cancellation.
  process.stderr.on("error", () => undefined);

  process.exitCode = await run(process.argv.slice(2), surroundings);
  // The command handles no more signals, so the next one ends the wait for a slow reader.
  waiting.length = 0;
  if (!isTerminated) await Promise.all([flush(process.stdout), flush(process.stderr)]);
  // A pending request must not keep the process alive.
  setTimeout(() => process.exit(), 500).unref();
}

/** Resolves when a stream has written its queue, which `process.exit` would discard. */
async function flush(stream: NodeJS.WriteStream): Promise<void> {
  if (stream.writableLength > 0) await new Promise((resolve) => stream.write("", resolve));
}

export async function readStdin(): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  for await (const chunk of process.stdin) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

/**
 * A launcher such as npx forwards a Ctrl-C that the terminal has already sent to both processes.
 */
const SAME_KEY_MS = 200;

let isListening = false;
/** Whether SIGTERM has arrived. Its sender expects an exit, even if nothing reads the output. */
let isTerminated = false;
const waiting: ((signal: string) => void)[] = [];

/**
 * Resolves with the next SIGINT, SIGTERM or SIGHUP. A signal that nothing awaits ends the process.
 */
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
        isTerminated ||= signal === "SIGTERM";
        if (waiting.length === 0) process.exit(1);
        for (const notify of waiting.splice(0)) notify(signal);
      });
    }
  });
}

let isReaderGone = false;

/**
 * Stops a command whose standard output is closed, as after `| head -1`. One that awaits a signal
 * receives it as a signal, so that its Job does not run on unnoticed. Any other exits with 0, or
 * with its own code if it has already ended.
 */
export function readerGone(): void {
  if (isReaderGone) return;
  isReaderGone = true;
  if (waiting.length === 0) process.exit();
  for (const notify of waiting.splice(0)) notify("SIGPIPE");
}

/** Prompts on the terminal. */
export async function ask(
  question: string,
  { isHidden = false, signal }: AskOptions = {},
): Promise<string | undefined> {
  if (isHidden) {
    const { askHidden } = await import("./hidden-prompt.ts");
    const write = (text: string): void => void process.stderr.write(text);
    const usesBracketedPaste = process.env.TERM !== "dumb";
    return askHidden(question, { input: process.stdin, write, usesBracketedPaste }, signal);
  }
  const { createInterface } = await import("node:readline/promises");
  process.stderr.write(question);
  const lines = createInterface({ input: process.stdin, terminal: false });
  const closed = new Promise<undefined>((resolve) => lines.once("close", () => resolve(undefined)));
  const typed = lines.question("", signal === undefined ? {} : { signal }).catch(() => undefined);
  return Promise.race([typed, closed]).finally(() => lines.close());
}
