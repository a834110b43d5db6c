// Parses a log as the API returns it, always from its start, and skips what was read before.

/** Each part of a log has a header of this length: the stream, and how many bytes follow. */
const HEADER_BYTES = 8;
const SPACE = 0x20;
export const NEWLINE = 0x0a;

/** A position in a log: bytes since its first line, and the times of its first and last line. */
export interface LogPosition {
  readonly bytes: number;
  readonly firstAt: string;
  readonly lastAt: string;
}

/** New output, and the position after it. */
export interface LogChunk {
  readonly bytes: Buffer;
  readonly position: LogPosition;
  readonly followsGap: boolean;
}

/**
 * Whether this Docker may repeat lines after it rotates a followed log, and drop the newline of a
 * long line from a `local` log. Version 20.10 does both, and 26 is the first known to do neither.
 */
export function hasOldLogReader(dockerVersion: string): boolean {
  return !(Number.parseInt(dockerVersion, 10) >= 26);
}

export function formatPosition({ bytes, firstAt, lastAt }: LogPosition): string {
  return `${bytes} ${firstAt} ${lastAt}`;
}

export function parsePosition(text: string): LogPosition {
  const [bytes = "", firstAt = "", lastAt = ""] = text.split(" ");
  return { bytes: Number(bytes), firstAt, lastAt };
}

/**
 * Reads a log from its start and passes on what comes after `from`. If the log has another first
 * line than before, the engine has dropped its oldest part; reading then resumes by timestamp.
 *
 * With `onRepeat`, it calls that and reads no further at a new line that is not later than the
 * previous one of its stream. Only a new read can tell a repeat from a clock that was set back.
 */
export function logReader(
  from: LogPosition | undefined,
  take: (chunk: LogChunk) => void,
  onRepeat?: () => void,
): (data: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0);
  /** Bytes of the present part that are still to come. */
  let left = 0;
  let bytes = 0;
  let [firstAt, lastAt] = ["", ""];
  let isOld = from !== undefined;
  let followsGap = false;
  /** Whether the log still begins with the same line. */
  let isSameLog: boolean | undefined;
  let [stream, partAt] = [0, ""];
  /** For each stream, the time of its last new part and whether that part ended a line. */
  const previous = new Map<number, { at: string; endsLine: boolean }>();
  let hasRepeated = false;
  /** How many of the next bytes were passed on before. */
  const known = (): number => {
    if (from === undefined || !isOld) return 0;
    if (isSameLog === undefined) {
      isSameLog = compareTimes(firstAt, from.firstAt) === 0;
      const order = compareTimes(firstAt, from.lastAt);
      // Whole seconds come from Podman, which keeps no line of a log that it truncates.
      followsGap = !isSameLog && (order > 0 || (order === 0 && !firstAt.includes(".")));
    }
    if (isSameLog) {
      isOld = from.bytes > bytes;
      return Math.max(0, from.bytes - bytes);
    }
    isOld = !followsGap && compareTimes(lastAt, from.lastAt) <= 0;
    return isOld ? left : 0;
  };
  return (data) => {
    if (hasRepeated) return;
    const raw = rest.length === 0 ? data : Buffer.concat([rest, data]);
    const printed = Buffer.allocUnsafe(raw.length);
    let length = 0;
    let at = 0;
    let time = { from: 0, to: 0 };
    while (at < raw.length) {
      if (left === 0) {
        const space = raw.indexOf(SPACE, at + HEADER_BYTES);
        if (space < 0) break;
        if (onRepeat !== undefined) {
          stream = raw.readUInt8(at);
          partAt = raw.toString("latin1", at + HEADER_BYTES, space);
          // Docker's timestamps are in UTC and have a fixed width, so they compare as strings.
          const last = previous.get(stream);
          // The parts of one long line share a timestamp.
          hasRepeated =
            last !== undefined && (last.endsLine ? partAt <= last.at : partAt < last.at);
          if (hasRepeated) break;
        }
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
      if (onRepeat !== undefined && count > skipped) {
        previous.set(stream, { at: partAt, endsLine: raw[at - 1] === NEWLINE });
      }
    }
    if (time.to > 0) lastAt = raw.toString("latin1", time.from, time.to);
    rest = raw.subarray(at);
    if (hasRepeated) onRepeat?.();
    if (length === 0) return;
    take({ bytes: printed.subarray(0, length), position: { bytes, firstAt, lastAt }, followsGap });
    followsGap = false;
  };
}

/**
 * Compares two timestamps to the nanosecond, because many lines can share a millisecond. The API of
 * some Podman versions gives only whole seconds.
 */
function compareTimes(a: string, b: string): number {
  const second = (time: string): number => Math.floor(Date.parse(time) / 1000);
  const fraction = (time: string): number => Number(/\.\d+/.exec(time)?.[0]);
  // A missing fraction gives NaN, so such a time equals every time in its second.
  return second(a) - second(b) || fraction(a) - fraction(b) || 0;
}
