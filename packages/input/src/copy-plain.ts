import { type Diagnostic, problem, quote } from "./diagnostic.ts";
import { type Check, escapeKey } from "./shape.ts";
import { classNameOf, isPlainMap } from "./value-kind.ts";

const MAX_DEPTH = 32;
const MAX_VALUES = 1_048_576;
const MANY_VALUES = 65_536;

/** How to turn a value of each class into plain data. */
const CONVERSIONS: Readonly<Record<string, string>> = {
  Date: "value.toISOString()",
  Map: "Object.fromEntries(value)",
  Set: "[...value]",
  BigInt: "value.toString()",
  Buffer: 'value.toString("base64")',
};

/** The keys and indexes that lead from the top of structured data to a value. */
export type Path = readonly (string | number)[];

/** Why a value is not plain data. `path` leads to the part that is wrong. */
export interface PlainProblem {
  readonly code: "shape.type" | "shape.too-deep" | "shape.too-large";
  readonly path: Path;
  readonly message: string;
  readonly found?: string;
  readonly help: string;
}

/** A copy of a value, or the first reason why the value is not plain data. */
export type Plain =
  | { readonly value: unknown; readonly isLarge: boolean; readonly problem?: never }
  | { readonly problem: PlainProblem };

interface Reader {
  readonly path: (string | number)[];
  values: number;
  problem?: PlainProblem;
}

/**
 * A copy of plain data. Check and keep the copy: the original could change or give another value
 * the next time it is read. Fields whose value is `undefined` are left out.
 * A value that JSON cannot represent is refused, such as a `Map`, a `Date`, a function, a list with
 * holes, or an object with a getter that throws. So is data with more than 32 levels, which may
 * contain itself, or with more than 1 048 576 values.
 */
export function copyPlain(value: unknown): Plain {
  const reader: Reader = { path: [], values: 0 };
  let copy: unknown;
  try {
    copy = copyValue(reader, value);
  } catch {
    refuse(reader, value);
  }
  const { problem, values } = reader;
  return problem === undefined ? { value: copy, isLarge: values > MANY_VALUES } : { problem };
}

/**
 * A copy of plain data, with all the problems that `check` finds in it. If the value is not plain
 * data, that is the only problem and `copy` is `undefined`. `prepare` replaces the copy before the
 * check.
 */
export function readPlain(
  value: unknown,
  check: Check,
  prepare?: (copy: unknown) => unknown,
): { readonly copy: unknown; readonly problems: Diagnostic[] } {
  const plain = copyPlain(value);
  const problems: Diagnostic[] = [];
  if (plain.problem !== undefined) {
    const { code, path, message, ...more } = plain.problem;
    problems.push(problem(code, pointerTo(path), message, more));
    return { copy: undefined, problems };
  }
  const copy = prepare ? prepare(plain.value) : plain.value;
  check(copy, "", problems);
  return { copy, problems };
}

/** A path as a JSON pointer (RFC 6901), such as `/tasks/0/id`. */
export function pointerTo(path: Path): string {
  return path.map((part) => `/${escapeKey(String(part))}`).join("");
}

function copyValue(reader: Reader, value: unknown): unknown {
  reader.values++;
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  // JSON has no minus zero, so it becomes an ordinary zero here and not only after storing.
  if (typeof value === "number" && Number.isFinite(value)) return value === 0 ? 0 : value;
  if (typeof value !== "object") return refuse(reader, value);
  if (reader.path.length > MAX_DEPTH) {
    const message = `maps and lists nest deeper than ${MAX_DEPTH} levels, or contain themselves`;
    return refuseWhole(reader, "shape.too-deep", message, "use fewer levels");
  }
  if (reader.values > MAX_VALUES) {
    const message = `there are more than ${MAX_VALUES} values`;
    return refuseWhole(reader, "shape.too-large", message, "keep large data elsewhere");
  }
  return Array.isArray(value) ? copyList(reader, value) : copyMap(reader, value);
}

function copyList(reader: Reader, list: readonly unknown[]): unknown {
  if (Object.keys(list).length !== list.length) return refuse(reader, list);
  const copy: unknown[] = [];
  for (let index = 0; index < list.length && reader.problem === undefined; index++) {
    copy.push(copyChild(reader, index, list[index]));
  }
  return copy;
}

function copyMap(reader: Reader, map: object): unknown {
  if (!isPlainMap(map) || Object.getOwnPropertySymbols(map).length > 0) return refuse(reader, map);
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(map)) {
    // Read each field only once: a getter may return another value the second time.
    reader.path.push(key);
    const child = map[key];
    reader.path.pop();
    if (child !== undefined) setOwn(copy, key, copyChild(reader, key, child));
    if (reader.problem !== undefined) break;
  }
  return copy;
}

function copyChild(reader: Reader, key: string | number, child: unknown): unknown {
  reader.path.push(key);
  const copy = copyValue(reader, child);
  reader.path.pop();
  return copy;
}

function refuse(reader: Reader, value: unknown): undefined {
  const fix =
    CONVERSIONS[classNameOf(value)] ??
    "strings, finite numbers, true, false, null, and lists and maps of these";
  reader.problem ??= {
    code: "shape.type",
    path: [...reader.path],
    message: "must be plain data that JSON can represent",
    found: quote(value),
    help: `use ${fix}`,
  };
  return undefined;
}

function refuseWhole(
  reader: Reader,
  code: PlainProblem["code"],
  message: string,
  help: string,
): undefined {
  reader.problem ??= { code, path: [], message, help };
  return undefined;
}

/** Sets a field of the map. It also works for `__proto__`, where an assignment would not. */
export function setOwn(map: Record<string, unknown>, key: string, value: unknown): void {
  if (key !== "__proto__") map[key] = value;
  else Object.defineProperty(map, key, { value, enumerable: true, writable: true });
}
