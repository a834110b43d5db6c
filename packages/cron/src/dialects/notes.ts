import type { Diagnostic } from "@mesh/input";
import { FIELD_ORDER } from "../model/field-rules.ts";

/** A part of a crontab. `at` is its offset in the whole text. */
export interface Part {
  readonly text: string;
  readonly at: number;
}

/** The part without its first `length` characters and the spaces that follow them. */
export function after({ text, at }: Part, length: number): Part {
  const rest = text.slice(length).trimStart();
  return { text: rest, at: at + text.length - rest.length };
}

/** The part up to the end of one of its words. */
export function upTo({ text, at }: Part, word: Part): Part {
  return { text: text.slice(0, word.at + word.text.length - at), at };
}

/** The first `limit` words of a part. Words are separated by spaces or tabs. */
export function splitWords({ text, at }: Part, limit: number): readonly Part[] {
  const word = /[^ \t]+/g;
  const words: Part[] = [];
  while (words.length < limit) {
    const match = word.exec(text);
    if (match === null) break;
    words.push({ text: match[0], at: at + match.index });
  }
  return words;
}

/** An error or warning about a part of the text. It is an error if it has no `severity`. */
export interface Note {
  readonly code: string;
  readonly message: string;
  readonly help: string;
  readonly advice?: string;
  readonly severity?: "warning";
  readonly allowed?: readonly string[];
}

/** Adds a note about a part. Returns `undefined`, so a parser can fail with `return addNote(…)`. */
export type AddNote = (part: Part, note: Note) => undefined;

/** The notes on one line, and the function that adds them. `start` is the line's offset. */
export function notesOfLine(
  line: number,
  start: number,
): { addNote: AddNote; notes: readonly Diagnostic[] } {
  const notes: Diagnostic[] = [];
  const position = (offset: number) => ({ offset, line, column: offset - start + 1 });
  const addNote: AddNote = ({ text, at }, { code, ...note }) => {
    const range = { start: position(at), end: position(at + text.length) };
    const fullCode = code.includes(".") ? code : `crontab.${code}`;
    notes.push({ severity: "error", range, found: text, ...note, code: fullCode });
    return undefined;
  };
  return { addNote, notes };
}

/** Adds the error that a schedule has the wrong number of fields. */
export function noteWrongFields(
  part: Part,
  wanted: string,
  addNote: AddNote,
  order = FIELD_ORDER,
): undefined {
  return addNote(part, {
    code: "fields",
    message: `expected ${wanted}`,
    help: `the fields are ${order}`,
  });
}

/** Adds the warning that the conversion has replaced `part` with the equivalent text `written`. */
export function noteRewritten(part: Part, written: string, help: string, addNote: AddNote): void {
  const message = `${part.text} is converted to ${written}`;
  addNote(part, { code: "rewritten", severity: "warning", message, help });
}
