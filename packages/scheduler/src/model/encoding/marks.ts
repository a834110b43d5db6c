// The stored format of a value: plain JSON, which SQL can read, beside *marks* with the paths of
// the parts that JSON has no type for.

export type Path = readonly (string | number)[];

/** A part with its type. `kept` is the value of a member that the JSON does not show. */
export type Mark = readonly [path: Path, type: string, kept?: unknown];

/** Where a stored value had something other than its JSON. */
export interface TypeMarks {
  /** The strings that were `Date`s. */
  readonly dates?: readonly Path[];
  /** The other parts: the further types that are kept, hidden members, and what was lost. */
  readonly types?: readonly Mark[];
}

export interface Encoded extends TypeMarks {
  readonly value: unknown;
}

export const BYTES: RegExp = /^(Buffer|(Big)?(Int|Uint|Float)\d+(Clamped)?Array)$/;

/** The most characters of a path that a message shows. */
const MAX_PATH_LENGTH = 200;

/** A path for a message. A long one keeps its two ends. */
export function shortened(path: string): string {
  if (path.length <= MAX_PATH_LENGTH) return path;
  const half = MAX_PATH_LENGTH / 2;
  return `${path.slice(0, half)}…${path.slice(-half)}`.toWellFormed();
}
