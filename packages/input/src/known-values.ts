// Finds known values, such as a Job's secrets, in a text, however a program has spelled them.

/** Offsets in a text; `end` is exclusive. */
export interface ValueRange {
  readonly start: number;
  readonly end: number;
}

/** Short spellings occur in any text by chance. */
export interface ValueLengths {
  /** A shorter spelling is ignored. */
  readonly minLength: number;
  /** A shorter spelling counts only as a whole word, and never when it is cut off. */
  readonly minPartLength: number;
}

/** The ends at which a text was cut from a longer one, so that it may hold a part of a value. */
export interface TextCuts {
  readonly isCutAtStart?: boolean | undefined;
  readonly isCutAtEnd?: boolean | undefined;
}

/** Returns the ranges in order. Ranges that overlap or touch are merged. */
export type ValueFinder = (text: string, cuts?: TextCuts) => readonly ValueRange[];

const MIN_ENCODED_LENGTH = 1_024;

/**
 * Returns a function that finds the values: as they are, line by line, as JSON, `util.inspect`,
 * the parts of a URL and base64 spell them, and cut off before an ellipsis. Its time is linear in
 * the text and the values.
 */
export function knownValueFinder(
  values: Iterable<string>,
  { minLength, minPartLength }: ValueLengths,
): ValueFinder {
  const known = [...new Set(values)].filter(({ length }) => length >= minLength);
  if (known.length === 0) return () => [];
  const longest = known.reduce((most, { length }) => Math.max(most, length), 0);
  let root = prefixOf([], 0);
  // A short text can hold only the beginning of a long value, so no more of it is encoded.
  let encodedLength = 0;
  return (text, { isCutAtStart = false, isCutAtEnd = false } = {}) => {
    const needed = isCutAtStart ? longest : Math.min(longest, text.length + MIN_ENCODED_LENGTH);
    if (encodedLength < needed) {
      encodedLength = 2 * needed;
      const spellings = known
        .flatMap((value) => spellingsOf(value, encodedLength))
        .filter((spelling) => spelling.length >= minLength && spelling.trim() !== "");
      root = prefixOf(spellings, 0);
    }
    const ranges: ValueRange[] = [];
    if (isCutAtStart) {
      const end = cutOffLength(root.spellings, text, minPartLength);
      if (end > 0) addRange(ranges, 0, end);
    }
    let prefix = root;
    for (let end = 1; end <= text.length; end += 1) {
      prefix = advance(prefix, text.charCodeAt(end - 1));
      for (let whole = prefix.whole; whole !== undefined; whole = whole.suffix?.whole) {
        const start = end - whole.length;
        if (whole.length < minPartLength && isInWord(text, start, end)) continue;
        addRange(ranges, start, end);
        break;
      }
      if (prefix.length < minPartLength) continue;
      const isCutOff =
        end === text.length ? isCutAtEnd : text[end] === "…" || text.startsWith("...", end);
      if (isCutOff) addRange(ranges, end - prefix.length, end);
    }
    return ranges;
  };
}

/** The text with `mask` in place of each range. The ranges are ordered by their start. */
export function maskRanges(text: string, ranges: readonly ValueRange[], mask: string): string {
  let shown = "";
  let from = 0;
  for (const { start, end } of ranges) {
    if (start >= from) shown += text.slice(from, start) + mask;
    from = Math.max(from, end);
  }
  return shown + text.slice(from);
}

function addRange(ranges: ValueRange[], start: number, end: number): void {
  let merged = { start, end };
  for (let last = ranges.at(-1); last && last.end >= merged.start; last = ranges.at(-1)) {
    merged = { start: Math.min(last.start, merged.start), end: Math.max(last.end, merged.end) };
    ranges.pop();
  }
  ranges.push(merged);
}

const isInWord = (text: string, start: number, end: number): boolean =>
  /[a-z\d]/i.test(text.charAt(start - 1) + text.charAt(end));

/** The length of the longest end of a spelling with which the text starts. */
function cutOffLength(spellings: readonly string[], text: string, minLength: number): number {
  if (text.length < minLength) return 0;
  const head = text.slice(0, minLength);
  let longest = 0;
  for (const spelling of spellings) {
    let at = spelling.indexOf(head, spelling.length - text.length);
    while (at !== -1 && !text.startsWith(spelling.slice(at))) at = spelling.indexOf(head, at + 1);
    if (at !== -1) longest = Math.max(longest, spelling.length - at);
  }
  return longest;
}

/**
 * A state of the Aho-Corasick automaton: the first `length` characters of some spellings. A state
 * is made when a text first reaches it, so a long value that no text quotes has almost none.
 */
interface Prefix {
  readonly spellings: readonly string[];
  readonly length: number;
  /** The longest end of this prefix that is a prefix too. The root has none. */
  suffix: Prefix | undefined;
  /** The longest end of this prefix, itself included, that is a whole spelling. */
  whole: Prefix | undefined;
  /** The prefixes that are one character longer; a map only where there can be several. */
  next: Prefix | ReadonlyMap<number, Prefix> | undefined;
}

function prefixOf(spellings: readonly string[], length: number): Prefix {
  return { spellings, length, suffix: undefined, whole: undefined, next: undefined };
}

/** The longest prefix with which the text ends after one more character. */
function advance(from: Prefix, code: number): Prefix {
  let unlinked: Prefix[] | undefined;
  let reached = from;
  for (let at: Prefix | undefined = from; at !== undefined; at = at.suffix) {
    const next = extended(at, code);
    reached = next?.suffix === undefined ? at : next;
    if (reached === next) break;
    if (next === undefined) continue;
    unlinked ??= [];
    unlinked.push(next);
  }
  if (unlinked === undefined) return reached;
  for (const prefix of unlinked.reverse()) {
    const isWhole = prefix.spellings.some(({ length }) => length === prefix.length);
    prefix.suffix = reached;
    prefix.whole = isWhole ? prefix : reached.whole;
    reached = prefix;
  }
  return reached;
}

function extended(prefix: Prefix, code: number): Prefix | undefined {
  const { spellings, length } = prefix;
  if (spellings.length === 1) {
    if (spellings[0]?.charCodeAt(length) !== code) return undefined;
    prefix.next ??= prefixOf(spellings, length + 1);
  }
  if (prefix.next === undefined) {
    const byCode = Map.groupBy(spellings, (spelling) => spelling.charCodeAt(length));
    prefix.next = new Map([...byCode].map(([own, group]) => [own, prefixOf(group, length + 1)]));
  }
  return "length" in prefix.next ? prefix.next : prefix.next.get(code);
}

declare const btoa: (bytes: string) => string;

/** Each line of the value, and the encodings of its first `length` characters. */
function spellingsOf(whole: string, length: number): readonly string[] {
  const value = whole.slice(0, length);
  if (/^[\w.-]*$/.test(whole)) return [value, ...base64Of(value)];
  const component = encodeURIComponent(value.toWellFormed());
  const bytes = unescape(component);
  const inspected = value.replace(/[\p{Cc}\p{Cs}\\]/gu, inspectEscape);
  const spellings = [
    value,
    // `inspect` prints a long string line by line, and a program can quote one line.
    ...whole.split(/[\r\n]+/).map((line) => line.trim()),
    JSON.stringify(value).slice(1, -1),
    inspected,
    inspected.replaceAll("'", "\\'"),
    component,
    encodeURI(value.toWellFormed()),
    bytes.replace(ESCAPED_IN_FORM, percentEscape).replaceAll(" ", "+"),
    bytes.replace(ESCAPED_IN_PASSWORD, percentEscape),
    bytes.replace(/[\t\r\n]/g, "").replace(ESCAPED_IN_QUERY, percentEscape),
    ...base64Of(bytes),
  ];
  return [...new Set(spellings)];
}

// The percent-encode sets of the WHATWG URL standard.
const ESCAPED_IN_FORM = /[^\w*. -]/g;
const ESCAPED_IN_PASSWORD = /[^\w!$-.~]/g;
const ESCAPED_IN_QUERY = /[^!-~]|["#'<>]/g;

const hexOf = (character: string): string =>
  character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");

const percentEscape = (byte: string): string => `%${hexOf(byte)}`;

function inspectEscape(character: string): string {
  const json = JSON.stringify(character).slice(1, -1);
  if (json.length === 2) return json;
  return character > "\xff" ? json : `\\x${hexOf(character)}`;
}

/** The encoding, and what is sure to appear of it within a longer one, as in Basic credentials. */
function base64Of(bytes: string): readonly string[] {
  const spellings = [btoa(bytes).slice(0, Math.ceil((bytes.length * 4) / 3))];
  for (let skipped = 0; skipped < 3 && bytes.length - skipped >= 6; skipped += 1) {
    const within = bytes.slice(skipped, bytes.length - ((bytes.length - skipped) % 3));
    if (within !== bytes) spellings.push(btoa(within));
  }
  return spellings;
}
