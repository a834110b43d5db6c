import { request } from "node:http";
import { pause } from "../../runtime/clock.ts";
import type { ContainerState, Printed } from "../engine.ts";
import { EngineError } from "../errors.ts";
import { type Connection, versioned } from "./connection.ts";

/** Longest pause between two tries to read a log. */
const RETRY_MS = 2000;
/** Each part of a log has a header of this length: the stream, and how many bytes follow. */
const HEADER_BYTES = 8;
const SPACE = 0x20;
/** The HTTP statuses that another try would get again. */
const REFUSALS = new Set([401, 403, 405, 501]);

/**
 * Reads a container's log and goes on while it runs. The engine writes the log by itself, so that
 * a slow reader does not hold up the container.
 */
export async function followLog(
  connection: Connection & { readonly inspect: () => Promise<ContainerState | undefined> },
  id: string,
  take: (printed: Printed) => void,
  { from, signal }: { readonly from?: string | undefined; readonly signal: AbortSignal },
): Promise<void> {
  let position = from === undefined ? undefined : parsePosition(from);
  for (let tries = 0; ; tries += 1) {
    signal.throwIfAborted();
    try {
      const before = await connection.inspect();
      if (before === undefined) return;
      const isRunning = before.phase === "running";
      const read = logReader(position, (bytes, next) => {
        position = next;
        tries = 0;
        take({ bytes, next: `${next.bytes} ${next.firstAt} ${next.lastAt}` });
      });
      const result = await readLog(connection, id, { isRunning, signal }, read);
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

/** Resolves with `complete` if the whole log was read, or all until the container's end. */
function readLog(
  connection: Connection,
  id: string,
  { isRunning, signal }: { readonly isRunning: boolean; readonly signal: AbortSignal },
  read: (data: Buffer) => void,
): Promise<"complete" | "interrupted" | "refused"> {
  return new Promise((resolve, reject) => {
    const query = `stdout=1&stderr=1&timestamps=1&follow=${isRunning ? 1 : 0}`;
    const path = versioned(connection, `/containers/${encodeURIComponent(id)}/logs?${query}`);
    const call = request({ socketPath: connection.socketPath, path, signal }, (response) => {
      const { statusCode = 0 } = response;
      const isLog = statusCode === 200;
      const failure = REFUSALS.has(statusCode) ? "refused" : "interrupted";
      response.on("error", () => undefined);
      response.on("close", () => resolve(isLog && response.complete ? "complete" : failure));
      if (isLog) response.on("data", read);
      else response.resume();
    });
    call.on("error", reject);
    call.end();
  });
}

/** A position in a log: bytes since its first line, and the times of its first and last line. */
interface LogPosition {
  readonly bytes: number;
  readonly firstAt: string;
  readonly lastAt: string;
}

/** Compares two timestamps to the nanosecond, because many lines can share a millisecond. */
function isLater(a: string, b: string): boolean {
  const fraction = (time: string): number => Number(/\.\d+/.exec(time)?.[0] ?? 0);
  return (Date.parse(a) - Date.parse(b) || fraction(a) - fraction(b)) > 0;
}

function parsePosition(text: string): LogPosition {
  const [bytes = "", firstAt = "", lastAt = ""] = text.split(" ");
  return { bytes: Number(bytes), firstAt, lastAt };
}

/**
 * Reads a log from its start and passes on what comes after `from`. If the log has another first
 * line than before, the engine has dropped its oldest part; reading then resumes by timestamp.
 */
function logReader(
  from: LogPosition | undefined,
  take: (bytes: Buffer, position: LogPosition) => void,
): (data: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  /** Bytes of the present part that are still to come. */
  let left = 0;
  let bytes = 0;
  let [firstAt, lastAt] = ["", ""];
  let isOld = from !== undefined;
  /** How many of the next bytes were passed on before. */
  const known = (): number => {
    if (from === undefined || !isOld) return 0;
    if (firstAt === from.firstAt) {
      isOld = from.bytes > bytes;
      return Math.max(0, from.bytes - bytes);
    }
    isOld = !isLater(lastAt, from.lastAt);
    return isOld ? left : 0;
  };
  return (data) => {
    const raw = rest.length === 0 ? data : Buffer.concat([rest, data]);
    const printed = Buffer.allocUnsafe(raw.length);
    let length = 0;
    let at = 0;
    let time = { from: 0, to: 0 };
    while (at < raw.length) {
      if (left === 0) {
        const space = raw.indexOf(SPACE, at + HEADER_BYTES);
        if (space < 0) break;
        time = { from: at + HEADER_BYTES, to: space };
        left = raw.readUInt32BE(at + 4) - (space + 1 - time.from);
        if (isOld || firstAt === "") lastAt = raw.toString("latin1", time.from, time.to);
        if (firstAt === "") firstAt = lastAt;
        at = space + 1;
      }
      const count = Math.min(left, raw.length - at);
      const skipped = Math.min(count, known());
      length += raw.copy(printed, length, at + skipped, at + count);
      bytes += count;
      left -= count;
      at += count;
    }
    if (time.to > 0) lastAt = raw.toString("latin1", time.from, time.to);
    rest = raw.subarray(at);
    if (length > 0) take(printed.subarray(0, length), { bytes, firstAt, lastAt });
  };
}
