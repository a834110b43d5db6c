import { knownValueFinder, maskRanges, type ValueRange } from "@mesh/input";
import type { OutputPiece } from "@mesh/protocol";

// A secret can span chunks, and a reader can ask for any chunk before the next one exists. So the
// end of a chunk that may begin a secret moves to the next chunk, where it is shown or hidden. What
// a chunk shows then depends only on the text before it, and is the same for every reader.

export const MASK = "[redacted]";

/** A shorter value, such as a port or a user's name, occurs in ordinary output. */
const MIN_LENGTH = 8;

/** A chunk as it is stored. */
export interface Chunk extends OutputPiece {
  /** It is the end of the output, which a report has brought in place of the first chunk. */
  readonly isTail?: boolean | undefined;
}

/** Hides some secrets. */
export interface SecretMask {
  /** How many characters before a chunk decide what it shows. */
  readonly contextLength: number;
  /** Hides them in a message, whose last word is whole even if a secret starts alike. */
  message(text: string): string;
  /** Hides them in the last lines that a report has. */
  text(text: string): string;
  /**
   * Hides them in ordered chunks, of which the first ones may be context. `rest` is what the last
   * chunk has held back, to be shown if no chunk will follow.
   */
  chunks(chunks: readonly Chunk[]): { readonly pieces: OutputPiece[]; readonly rest: string };
}

/** Returns `undefined` if no value is long enough to be hidden. */
export function secretMask(secrets: readonly string[]): SecretMask | undefined {
  const values = secrets.map((value) => value.trim()).filter(({ length }) => length >= MIN_LENGTH);
  if (values.length === 0) return undefined;
  // A shell's `set -x` prints a value in single quotes, and leaves them for a quote within it.
  const traced = values.map((value) => value.replaceAll("'", "'\\''"));
  const finders = findersOf([...values, ...traced]);
  return {
    contextLength: 2 * finders.reach,
    message: (text) => maskRanges(text, finders.hidden(text, false, false), MASK),
    text: (text) => maskRanges(text, finders.hidden(text, isReportCut(text)), MASK),
    chunks(chunks) {
      const parts = unbrokenParts(chunks).map((part) => maskPart(finders, part));
      return { pieces: parts.flatMap(({ pieces }) => pieces), rest: parts.at(-1)?.rest ?? "" };
    },
  };
}

/** A report has the last 4096 characters of a run's output, less half a surrogate pair. */
const isReportCut = (text: string): boolean => text.length >= 4095;

interface Finders {
  /** No spelling of a value is longer than this. */
  readonly reach: number;
  /** The ranges to hide, in order. After a cut, the least remainder of a value counts. */
  hidden(text: string, isCutAtStart: boolean, isCutAtEnd?: boolean): readonly ValueRange[];
  /** The offset in a range from which its text may belong to a value that continues after it. */
  undecidedFrom(text: string, range: ValueRange): number;
}

function findersOf(values: readonly string[]): Finders {
  const find = knownValueFinder(values, { minLength: MIN_LENGTH, minPartLength: MIN_LENGTH });
  const findParts = knownValueFinder(values, { minLength: MIN_LENGTH, minPartLength: 1 });
  // Percent-encoding takes three characters for a byte.
  const reach = values.reduce((most, one) => Math.max(most, 3 * jsonBytes(one)), 0);
  return {
    reach,
    hidden(text, isCutAtStart, isCutAtEnd = true) {
      const ranges = find(text, { isCutAtEnd });
      const [first] = isCutAtStart ? findParts(text.slice(0, reach), { isCutAtStart }) : [];
      if (first?.start !== 0) return ranges;
      const touching = ranges.filter(({ start }) => start <= first.end);
      const end = Math.max(first.end, touching.at(-1)?.end ?? 0);
      return [{ start: 0, end }, ...ranges.slice(touching.length)];
    },
    undecidedFrom(text, { start, end }) {
      const from = Math.max(start, end - reach);
      const last = findParts(text.slice(from, end), { isCutAtEnd: true }).at(-1);
      return last?.end === end - from ? from + last.start : end;
    },
  };
}

const jsonBytes = (value: string): number => Buffer.byteLength(JSON.stringify(value));

/** Splits the chunks where output is missing. What is held back before a gap is never shown. */
function unbrokenParts(chunks: readonly Chunk[]): readonly (readonly Chunk[])[] {
  const parts: Chunk[][] = [];
  for (const chunk of chunks) {
    const part = parts.at(-1);
    if (!chunk.cut && part?.at(-1)?.number === chunk.number - 1) part.push(chunk);
    else parts.push([chunk]);
  }
  return parts;
}

function maskPart(finders: Finders, chunks: readonly Chunk[]): ReturnType<SecretMask["chunks"]> {
  const whole = chunks.map(({ text }) => text).join("");
  const { number, cut, isTail, text } = chunks[0] as Chunk;
  const isCutAtStart = number > 0 || Boolean(cut) || (isTail === true && isReportCut(text));
  const ranges = finders.hidden(whole, isCutAtStart);
  let [shownTo, next, end] = [0, 0, 0];
  /** A range gets its mask where it starts, and hides its remainder in later chunks. */
  const showTo = (to: number): string => {
    let shown = "";
    for (let range = ranges[next]; range && range.start < to; range = ranges[next]) {
      if (range.start >= shownTo) shown += whole.slice(shownTo, range.start) + MASK;
      shownTo = Math.max(shownTo, Math.min(range.end, to));
      if (range.end > to) break;
      next += 1;
    }
    shown += whole.slice(shownTo, to);
    shownTo = Math.max(shownTo, to);
    return shown;
  };
  const pieces = chunks.map(({ isTail: _, ...piece }) => {
    end += piece.text.length;
    return { ...piece, text: showTo(finders.undecidedFrom(whole, { start: shownTo, end })) };
  });
  return { pieces, rest: showTo(whole.length) };
}
