import { constants } from "node:fs";
import { type FileHandle, open, stat } from "node:fs/promises";
import type Dockerode from "dockerode";
import { pause } from "../../runtime/clock.ts";
import type { Printed } from "../engine.ts";
import type { Connection } from "./connection.ts";
import { formatPosition, parsePosition } from "./log-reader.ts";

// Reads a container's log from Podman's file. Podman 5 garbles and skips lines of a log that it
// follows, whenever it reaches a record that is only half written.

const POLL_MS = 100;
const READ_BYTES = 256 * 1024;
/** The time, the stream, whether the line is full or partial, and the text. */
const RECORD = /^(\S+) std(?:out|err) ([FP]) (.*)$/s;
/** A position is that of the API's reader, followed by the offset in the file. */
const OFFSET = / offset:(\d+)$/;
const TIME_BYTES = 40;

type Take = (printed: Printed) => void;

/**
 * The path of a container's log, unless it must be read through the API: it is not a file that the
 * agent can read, or the position came from the API.
 */
export async function logFileOf(
  { socketPath }: Connection,
  container: Dockerode.ContainerInspectInfo | undefined,
  from: string | undefined,
): Promise<string | undefined> {
  if (!container?.LogPath || (from !== undefined && !OFFSET.test(from))) return undefined;
  try {
    const file = await openLog(container.LogPath);
    const found = await file.stat().finally(() => file.close());
    const isOfEngine = found.isFile() && found.uid === (await stat(socketPath)).uid;
    return isOfEngine ? container.LogPath : undefined;
  } catch {
    return undefined;
  }
}

/** Passes on the file's output until `exit` has aborted and all is read. */
export async function followLogFile(
  { clock, path, exit }: Pick<Connection, "clock"> & { path: string; exit: AbortSignal },
  take: Take,
  { from, signal }: { readonly from?: string | undefined; readonly signal: AbortSignal },
): Promise<void> {
  let file = await openLog(path);
  try {
    for (let readNew = recordReader(file, take, from); ;) {
      const hasEnded = exit.aborted;
      // Podman replaces a full log with an empty file.
      const [opened, current] = [await file.stat(), await stat(path).catch(() => undefined)];
      do signal.throwIfAborted();
      while (await readNew());
      if (current !== undefined && current.ino !== opened.ino) {
        await file.close();
        file = await openLog(path);
        readNew = recordReader(file, take);
      } else if (hasEnded) return;
      else await pause(clock, POLL_MS, exit);
    }
  } finally {
    await file.close();
  }
}

function openLog(path: string): Promise<FileHandle> {
  return open(path, constants.O_RDONLY | constants.O_NONBLOCK);
}

/** Returns a function that passes on the next whole records, and tells whether there were any. */
function recordReader(file: FileHandle, take: Take, from = ""): () => Promise<boolean> {
  const buffer = Buffer.allocUnsafe(READ_BYTES);
  const read = async (at: number, length: number): Promise<string> =>
    buffer.toString("latin1", 0, (await file.read(buffer, 0, length, at)).bytesRead);
  let position = parsePosition(from);
  let offset = Number(OFFSET.exec(from)?.[1] ?? 0);
  return async () => {
    const [, firstAt] = /^(\S+) /.exec(await read(0, TIME_BYTES)) ?? [];
    if (firstAt === undefined) return false;
    const isNewLog = firstAt !== position.firstAt;
    if (isNewLog) offset = 0;
    const text = await read(offset, READ_BYTES);
    const lines = text.split("\n").slice(0, -1);
    if (lines.length === 0) return false;
    offset += text.lastIndexOf("\n") + 1;
    const records = lines.map((line) => RECORD.exec(line)).filter((record) => record !== null);
    const output = records.map(([, , kind, part]) => (kind === "F" ? `${part}\n` : part)).join("");
    const lastAt = records.at(-1)?.[1] ?? firstAt;
    const followsGap = isNewLog && position.firstAt !== "";
    position = { bytes: (isNewLog ? 0 : position.bytes) + output.length, firstAt, lastAt };
    const next = `${formatPosition(position)} offset:${offset}`;
    take({ bytes: Buffer.from(output, "latin1"), next, followsGap });
    return true;
  };
}
