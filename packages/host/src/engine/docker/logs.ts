import { createHash } from "node:crypto";
import { request } from "node:http";
import { pause } from "../../runtime/clock.ts";
import type { ContainerState, Printed } from "../engine.ts";
import { EngineError } from "../errors.ts";
import { type Connection, versioned } from "./connection.ts";
import { formatPosition, type LogChunk, logReader, NEWLINE, parsePosition } from "./log-reader.ts";

/** Longest pause between two tries to read a log. */
const RETRY_MS = 2000;
/** With a shorter pause, a repeated line could have the same timestamp and go unnoticed. */
const POLL_MS = { least: 1000, most: 60_000 };
/** Each poll of a changed log reads all of it, so the pause grows with the log. */
const BYTES_PER_PAUSE_MS = 500;
/** These versions of Podman leave the log open after each request for its last lines. */
const LEAKS_ON_TAIL = /^([0-3]|4\.[0-6])\./;
/** The HTTP statuses that another try would get again. */
const REFUSALS = new Set([401, 403, 405, 501]);

/**
 * Reads a container's log and goes on while it runs. The engine writes the log by itself, so that
 * a slow reader does not hold up the container.
 */
export async function followLog(
  connection: Connection & {
    readonly inspect: () => Promise<ContainerState | undefined>;
    readonly mayRepeat?: boolean;
  },
  id: string,
  take: (printed: Printed) => void,
  { from, signal }: { readonly from?: string | undefined; readonly signal: AbortSignal },
): Promise<void> {
  let position = from === undefined ? undefined : parsePosition(from);
  let last: LogChunk | undefined;
  for (let tries = 0; ; tries += 1) {
    signal.throwIfAborted();
    try {
      const before = await connection.inspect();
      if (before === undefined) return;
      const isRunning = before.phase === "running";
      if (!isRunning && last && (await endsLog(connection, id, last, signal))) return;
      const repeat = new AbortController();
      const pass = (chunk: LogChunk): void => {
        position = chunk.position;
        last = chunk;
        tries = 0;
        take(printedOf(chunk));
      };
      const onRepeat = isRunning && connection.mayRepeat ? () => repeat.abort() : undefined;
      const read = logReader(position, pass, onRepeat);
      const option = isRunning ? "follow=1" : "follow=0";
      const until = AbortSignal.any([signal, repeat.signal]);
      const result = await readLog(connection, id, { option, signal: until }, read);
      if (result === "refused" && !isRunning) break;
      const isComplete = result === "complete";
      if (isComplete && !isRunning) return;
      // A followed log can end before a last line without a newline, so it is read once more.
      if (isComplete && (await connection.inspect())?.phase !== "running") continue;
    } catch {
      signal.throwIfAborted();
    }
    await pause(connection.clock, Math.min(50 * 2 ** tries, RETRY_MS), signal);
  }
  throw new EngineError("refused", "the engine refuses to return the log");
}

/**
 * Whether a chunk ends with the log's last line. That saves reading the log again from its start,
 * which takes seconds if it is long. A timestamp in whole seconds does not identify a line.
 */
async function endsLog(
  connection: Connection,
  id: string,
  { bytes, position: { lastAt } }: LogChunk,
  signal: AbortSignal,
): Promise<boolean> {
  if (bytes.at(-1) !== NEWLINE || !lastAt.includes(".")) return false;
  const chunks: LogChunk[] = [];
  const read = logReader(undefined, (chunk) => chunks.push(chunk));
  const result = await readLog(connection, id, { option: "tail=1", signal }, read);
  const line = Buffer.concat(chunks.map((chunk) => chunk.bytes));
  const isSame =
    chunks.at(-1)?.position.lastAt === lastAt && line.equals(bytes.subarray(-line.length));
  return result === "complete" && isSame;
}

/**
 * Reads a log again whenever its last line has changed, until `exit` aborts, and resolves with the
 * position. Podman adds a newline to a record that is only half written, so the last newline counts
 * only when two reads end with it.
 */
export async function pollLog(
  connection: Connection & { readonly exit: AbortSignal; readonly version: string },
  id: string,
  take: (printed: Printed) => void,
  { from }: { readonly from?: string | undefined },
): Promise<string | undefined> {
  const { clock, exit: signal, version } = connection;
  let position = from === undefined ? undefined : parsePosition(from);
  const pass = (chunk: LogChunk): void => {
    position = chunk.position;
    take(printedOf(chunk));
  };
  let previousEnd: string | undefined;
  let bytesRead = 0;
  /** Resolves with whether the log has not grown since the previous read. */
  const readAgain = async (): Promise<boolean> => {
    let newline: LogChunk | undefined;
    const read = logReader(position, (chunk) => {
      if (newline !== undefined) pass(newline);
      const parts = splitLastNewline(chunk);
      pass(parts.text);
      newline = parts.newline;
    });
    const result = await readLog(connection, id, { option: "follow=0", signal }, (data) => {
      bytesRead += data.length;
      read(data);
    });
    const end = JSON.stringify(newline?.position ?? position);
    const isUnchanged = result === "complete" && end === previousEnd;
    previousEnd = end;
    if (isUnchanged && newline !== undefined) pass(newline);
    return isUnchanged;
  };
  for (let known: string | undefined; !signal.aborted;) {
    bytesRead = 0;
    const last = LEAKS_ON_TAIL.test(version)
      ? undefined
      : await lastLineHash(connection, id, signal);
    if (last === undefined || last !== known) known = (await readAgain()) ? last : undefined;
    const pauseMs = Math.max(POLL_MS.least, bytesRead / BYTES_PER_PAUSE_MS);
    await pause(clock, Math.min(pauseMs, POLL_MS.most), signal);
  }
  return position && formatPosition(position);
}

function splitLastNewline(chunk: LogChunk): { text: LogChunk; newline?: LogChunk } {
  const { bytes, position } = chunk;
  if (bytes.at(-1) !== NEWLINE) return { text: chunk };
  const before = { ...position, bytes: position.bytes - 1 };
  return {
    text: { ...chunk, bytes: bytes.subarray(0, -1), position: before },
    newline: { bytes: bytes.subarray(-1), position, followsGap: false },
  };
}

async function lastLineHash(
  connection: Connection,
  id: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const hash = createHash("sha256");
  const add = (data: Buffer): unknown => hash.update(data);
  const result = await readLog(connection, id, { option: "tail=1", signal }, add);
  return result === "complete" ? hash.digest("hex") : undefined;
}

function printedOf({ position, ...chunk }: LogChunk): Printed {
  return { ...chunk, next: formatPosition(position) };
}

/** Resolves with `complete` if the whole log was read, or all until the container's end. */
function readLog(
  connection: Connection,
  id: string,
  {
    option,
    signal,
  }: { readonly option: "follow=0" | "follow=1" | "tail=1"; readonly signal: AbortSignal },
  read: (data: Buffer) => void,
): Promise<"complete" | "interrupted" | "refused"> {
  return new Promise((resolve) => {
    const query = `stdout=1&stderr=1&timestamps=1&${option}`;
    const path = versioned(connection, `/containers/${encodeURIComponent(id)}/logs?${query}`);
    const call = request({ socketPath: connection.socketPath, path, signal }, (response) => {
      const { statusCode = 0 } = response;
      const isLog = statusCode === 200;
      const failure = REFUSALS.has(statusCode) ? "refused" : "interrupted";
      response.on("error", () => undefined);
      response.on("close", () => resolve(isLog && response.complete ? "complete" : failure));
      // Each line is an HTTP chunk. Unlike the `data` event, `read` joins all that have arrived.
      response.on("readable", () => {
        for (let data = response.read(); data !== null; data = response.read()) {
          if (isLog) read(data);
        }
      });
    });
    call.on("error", () => resolve("interrupted"));
    call.end();
  });
}
