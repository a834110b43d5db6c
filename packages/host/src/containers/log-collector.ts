import type { Engine, Printed } from "../engine/engine.ts";
import { messageOf } from "../engine/errors.ts";
import { lossNotice } from "../engine/output.ts";
import type { Journal, OutputState } from "../journal/journal.ts";
import type { Clock } from "../runtime/clock.ts";
import { pause } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";
import type { HostSettings } from "../runtime/settings.ts";

/** Copies the output of running containers to the journal, from which it is sent to the server. */
export interface Outputs {
  /**
   * Reads what a container prints, from where an earlier agent stopped. `of` is its task or run.
   */
  follow(of: string, containerId: string): void;
  /** Resolves when all output of a container that has ended is on disk, or a notice of its loss. */
  finish(of: string, options: { readonly wasStopped: boolean }): Promise<void>;
}

export interface OutputsContext {
  readonly engine: Engine;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly settings: HostSettings;
  readonly log: Log;
  /** Aborts when the agent ends; the next one goes on reading. */
  readonly signal: AbortSignal;
  readonly isDiskFull: (addedBytes: number) => boolean;
  /** Called after something new is to be sent. */
  readonly onOutput: () => void;
  readonly onFatal: (error: unknown) => void;
}

/** How long output is buffered, so that it is sent in batches. */
const BATCH_MS = 250;
/** A followed log can stay open after the exit, so after this silence it is read again. */
const FOLLOW_IDLE_MS = 2000;
/** That read is silent while it skips what was read before. */
const REREAD_IDLE_MS = 30_000;
/** How long reading may delay the container's result. */
const LAST_READ_MS = 60_000;
/** The same for a long output after a stop, so that a flood does not delay a cancellation. */
const STOPPED_READ_MS = 10_000;
/** How long to wait for the last lines after either of those limits. */
const TAIL_READ_MS = 5000;
/** A piece cannot be divided later, so its JSON must fit one request on a slow connection. */
const PIECE_BYTES = 32_768;
const MiB = 1024 * 1024;
/**
 * How many characters may wait for the server. A batch keeps what fits, and its last part.
 * Long outputs are cut first, so that they leave room for the others.
 */
const BACKLOG_LIMIT = { shortOutput: 192 * MiB, longOutput: 128 * MiB };
const FULL_DISK_LIMIT = { shortOutput: MiB / 4, longOutput: MiB / 8 };
const LONG_OUTPUT_CHARACTERS = MiB / 4;
const LAST_PART = 4096;
const GAP_NOTICE = lossNotice("the log exceeded the engine's size limit");

/** What was read of a container's output and is not on disk yet. */
interface Source {
  state: OutputState;
  readonly text: Text;
  /** The elapsed time until which it is rate-limited. */
  quietUntil: number;
  /** Whether the text got a `GAP_NOTICE`, which must survive a cut. */
  hasGap?: boolean | undefined;
  reading?: Reading;
}

interface ReadLimits {
  readonly idleMs: number;
  readonly remainingMs: () => number;
}

interface Reading {
  /** Waits for the log's end, a silence or the deadline. Resolves with why it is incomplete. */
  end(limits: ReadLimits): Promise<string | undefined>;
}

export function createOutputs(context: OutputsContext): Outputs {
  const { journal, clock, settings, signal, log } = context;
  const sources = new Map<string, Source>();
  let isSoon = false;
  const save = (all: readonly Source[]): void => {
    try {
      // A burst that does not fit must not cut the short outputs that do.
      const short = all.filter((source) => !isLong(settings, source));
      const isFullWithAll = context.isDiskFull(diskBytes(all));
      const isFullWithShort = isFullWithAll && context.isDiskFull(diskBytes(short));
      journal.transaction(() => {
        for (const source of all) {
          const isDiskFull = short.includes(source) ? isFullWithShort : isFullWithAll;
          put(context, source, { isDiskFull });
        }
      });
      context.onOutput();
    } catch (error) {
      if (!signal.aborted) context.onFatal(error);
    }
  };
  /** Saves what is due, and comes back while there is more. */
  const saveSoon = (): void => {
    if (isSoon) return;
    isSoon = true;
    clock.after(BATCH_MS, () => {
      isSoon = false;
      if (signal.aborted) return;
      const filled = [...sources.values()].filter(({ text }) => !isEmpty(text));
      const due = filled.filter((source) => isDue(context, source));
      if (due.length > 0) save(due);
      if (filled.length > due.length) saveSoon();
    });
  };
  return {
    follow: (of, containerId) => {
      if (sources.has(of)) return;
      const state = startOf(context, of, containerId);
      const source: Source = { state, text: { start: "", end: "", cut: 0 }, quietUntil: 0 };
      sources.set(of, source);
      source.reading = startReading(context, source, saveSoon);
    },
    finish: async (of, { wasStopped }) => {
      const source = sources.get(of);
      if (source === undefined) return;
      const since = clock.elapsed();
      const remainingMs = (): number => {
        const timeoutMs = wasStopped && isLong(settings, source) ? STOPPED_READ_MS : LAST_READ_MS;
        return since + timeoutMs - clock.elapsed();
      };
      let reason = await source.reading?.end({ idleMs: FOLLOW_IDLE_MS, remainingMs });
      if (reason !== undefined && remainingMs() > 0) {
        const reading = startReading(context, source, saveSoon);
        reason = await reading.end({ idleMs: REREAD_IDLE_MS, remainingMs });
      }
      sources.delete(of);
      if (reason !== undefined && !signal.aborted) {
        log.warn({ of, reason }, "output is lost");
        source.text.end += lossNotice(reason) + (await lastLines(context, source));
      }
      if (!signal.aborted && !isEmpty(source.text)) save([source]);
    },
  };
}

/** The end of a log that was not read in time, because an error is usually there. */
async function lastLines(
  { engine, clock, signal }: OutputsContext,
  { state }: Source,
): Promise<string> {
  const reading = engine.outputTail(state.containerId, LAST_PART / 2).catch(() => "");
  const tail = await Promise.race([reading, pause(clock, TAIL_READ_MS, signal)]);
  return tail ? `mesh: the output ends with:\n${tail}` : "";
}

/** Reads a container's log into the source, from the source's position. */
function startReading(context: OutputsContext, source: Source, onRead: () => void): Reading {
  const { engine, clock, settings } = context;
  const { containerId, position } = source.state;
  const giveUp = new AbortController();
  const signal = AbortSignal.any([giveUp.signal, context.signal]);
  const take = (printed: Printed): void => {
    if (signal.aborted) return;
    add(source, printed, settings.output.charactersPerSecond);
    onRead();
  };
  const read = engine
    .follow(containerId, take, { from: position || undefined, signal })
    .then(() => undefined, messageOf);
  const timeOut = async ({ idleMs, remainingMs }: ReadLimits): Promise<string> => {
    for (let seen: string | undefined; seen !== source.state.position;) {
      seen = source.state.position;
      const leftMs = remainingMs();
      if (leftMs > 0) await pause(clock, Math.min(idleMs, leftMs), signal);
    }
    return "the engine did not return the log in time";
  };
  return { end: (limits) => Promise.race([read, timeOut(limits)]).finally(() => giveUp.abort()) };
}

/** Resumes at the stored position, or after the container of an earlier attempt. */
function startOf(
  { journal, settings }: OutputsContext,
  of: string,
  containerId: string,
): OutputState {
  const known = journal.output(of);
  if (known?.containerId === containerId) return known;
  const { wholeCharacters: wholeLeft } = settings.output;
  return { of, number: known?.number ?? 0, containerId, position: "", rest: "", wholeLeft };
}

/** The beginning of a string, how many characters were left out after it, and its end. */
interface Text {
  start: string;
  end: string;
  cut: number;
}

function isEmpty({ start, end, cut }: Text): boolean {
  return start === "" && end === "" && cut === 0;
}

/** Adds what was printed. Of what is more than a second's share, the middle is left out. */
function add(
  source: Source,
  { bytes, next, missed = 0, followsGap }: Printed,
  perSecond: number,
): void {
  const { state, text } = source;
  const all = Buffer.concat([Buffer.from(state.rest, "hex"), bytes]);
  const length = all.length - unfinishedBytes(all);
  source.state = { ...state, position: next, rest: all.toString("hex", length) };
  let printed = all.toString("utf8", 0, length).replaceAll("\0", "\uFFFD");
  if (followsGap) printed = GAP_NOTICE + printed;
  source.hasGap ||= followsGap;
  if (missed > 0) {
    text.cut += text.end.length + missed;
    text.end = "";
  }
  if (text.cut === 0 && text.end === "") {
    const room = state.wholeLeft + perSecond / 2 - text.start.length;
    const at = boundary(printed, room);
    text.start += printed.slice(0, at);
    printed = printed.slice(at);
  }
  text.end += printed;
  if (text.end.length <= perSecond) return;
  const at = boundary(text.end, text.end.length - perSecond / 2);
  text.cut += at;
  text.end = text.end.slice(at);
}

function isDue({ journal, clock, settings }: OutputsContext, source: Source): boolean {
  const { state, text, quietUntil } = source;
  // During an outage, a long output would otherwise be stored as four small pieces a second.
  const waitsForFullPiece = isLong(settings, source) && text.start.length < PIECE_BYTES;
  if (state.wholeLeft > 0 && !waitsForFullPiece) return true;
  return clock.elapsed() >= quietUntil && !journal.hasPieces(state.of);
}

/**
 * Puts all that was read into the journal, as pieces, with the position at which reading resumes.
 */
function put(
  { journal, clock, settings }: OutputsContext,
  source: Source,
  { isDiskFull }: { readonly isDiskFull: boolean },
): void {
  const { state, text } = source;
  const length = text.start.length + text.end.length;
  const kind = isLong(settings, source) ? "longOutput" : "shortOutput";
  const limit = (isDiskFull ? FULL_DISK_LIMIT : BACKLOG_LIMIT)[kind];
  const room = Math.max(0, limit - journal.piecesLength());
  const kept = length > room + LAST_PART ? shorten(text, room) : text;
  const { start, cut } = kept;
  const lacksNotice = source.hasGap && !(start + kept.end).includes(GAP_NOTICE);
  const end = lacksNotice ? GAP_NOTICE + kept.end : kept.end;
  source.hasGap = false;
  const pieces = [
    ...split(start).map((part) => ({ text: part })),
    ...(cut > 0 ? split(end, true) : split(end)).map((part, index) =>
      index === 0 && cut > 0 ? { text: part, cut } : { text: part },
    ),
  ];
  pieces.forEach((piece, index) => {
    journal.addPiece({ of: state.of, number: state.number + index, at: clock.now(), ...piece });
  });
  const tooMuch = Math.max(0, length - state.wholeLeft);
  source.quietUntil = clock.elapsed() + (tooMuch / settings.output.charactersPerSecond) * 1000;
  const number = state.number + pieces.length;
  source.state = { ...state, number, wholeLeft: Math.max(0, state.wholeLeft - length) };
  journal.putOutput(source.state);
  Object.assign(text, { start: "", end: "", cut: 0 });
}

function isLong({ output }: HostSettings, { state, text }: Source): boolean {
  const length = output.wholeCharacters - state.wholeLeft + text.start.length;
  return state.wholeLeft === 0 || length > LONG_OUTPUT_CHARACTERS;
}

/** The disk space that saving these takes. SQLite writes each page to its log and to its file. */
function diskBytes(sources: readonly Source[]): number {
  return 2 * sources.reduce((sum, { text }) => sum + Buffer.byteLength(JSON.stringify(text)), 0);
}

/** Keeps up to `room` characters of the start, and the last part. */
function shorten({ start, end, cut }: Text, room: number): Text {
  const first = start.slice(0, boundary(start, room));
  const rest = start.slice(first.length) + end;
  const at = boundary(rest, rest.length - LAST_PART);
  return { start: first, end: rest.slice(at), cut: cut + at };
}

/** The text in parts that each fit into a piece; `orEmpty` makes at least one. */
function split(text: string, orEmpty = false): readonly string[] {
  const parts: string[] = [];
  for (let from = 0; from < text.length;) {
    let part = text.slice(from, boundary(text, from + PIECE_BYTES));
    while (Buffer.byteLength(JSON.stringify(part)) > PIECE_BYTES) {
      part = part.slice(0, boundary(part, part.length * 0.75));
    }
    parts.push(part);
    from += part.length;
  }
  return parts.length === 0 && orEmpty ? [""] : parts;
}

/** The nearest index before `at` that is not within a surrogate pair. */
function boundary(text: string, at: number): number {
  const index = Math.trunc(at);
  if (index >= text.length) return text.length;
  return /[\uD800-\uDBFF]/.test(text.charAt(index - 1)) ? index - 1 : index;
}

/** How many bytes at the end begin a character that is not complete yet. */
function unfinishedBytes(bytes: Buffer): number {
  for (let count = 1; count <= Math.min(3, bytes.length); count += 1) {
    const byte = bytes.readUInt8(bytes.length - count);
    if ((byte & 0xc0) === 0x80) continue;
    const needed = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : byte >= 0xc0 ? 2 : 1;
    return needed > count ? count : 0;
  }
  return 0;
}
