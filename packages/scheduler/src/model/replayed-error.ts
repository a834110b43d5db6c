// A handler tests a caught error with `instanceof` and reads its fields, so a replayed one must
// have the same class and fields. `thrown.ts` stores errors for people, as text.

import { JobSpecError } from "@mesh/jobs";
import { isPrivateField, OMITTED, withoutCredentials } from "./credentials.ts";
import { ChildFailedError, PermanentError, StoreError } from "./errors.ts";

export type ErrorClass = abstract new (...values: never[]) => unknown;

/** JSON. An array is a value with its type; a field is its key, value and enumerability. */
export type Encoded =
  | null
  | boolean
  | number
  | string
  | readonly ["undefined"]
  | readonly ["number" | "bigint" | "date" | "buffer", string]
  | readonly ["array" | "set" | "map", readonly Encoded[]]
  | readonly ["map", readonly Encoded[], "Headers"]
  | readonly ["instance", string, readonly Field[], LostClass?];

/** The class of a nested object that was not listed, and its methods. */
type LostClass = readonly [name: string, methods: readonly string[]];

type Field = readonly [key: string | readonly [symbol: string], Encoded, isEnumerable: boolean];

const MAX_BYTES = 256 * 1024;
const MAX_DEPTH = 8;
/** The levels of a private field that keep their shape, so that `config.headers.x` can be read. */
const PRIVATE_DEPTH = 2;
/** An error can lead to a socket, and from there to much of the process. */
const MAX_VALUES = 5_000;

const BUILT_IN: readonly ErrorClass[] = [
  Object,
  Error,
  AggregateError,
  DOMException,
  EvalError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError,
];
/** By the names that are stored, because a minifier changes those of the classes. */
const OWN = { ChildFailedError, JobSpecError, PermanentError, StoreError };

/** The classes that can be replayed, by their stored names. */
export type ErrorClasses = ReadonlyMap<string, ErrorClass>;

export function errorClasses(
  own: Readonly<Record<string, ErrorClass>>,
  listed: readonly ErrorClass[] = [],
): ErrorClasses {
  return new Map([
    ...BUILT_IN.map((type) => [type.name, type] as const),
    ...Object.entries({ ...OWN, ...own }),
    ...listed.map((type) => [`listed ${type.name}`, type] as const),
  ]);
}

export interface ErrorCopy {
  readonly error: Encoded;
  /** What a later run gets wrong, and the fix. It continues "the step has failed, and". */
  readonly flaw?: string | undefined;
  /** Set if `error` only holds the place of an error that could not be copied. */
  readonly isMissing?: true;
}

/** No release knows the class of this copy, so each runs the step again. */
export const noCopy = (reason: string): ErrorCopy => ({
  error: ["instance", "", []],
  flaw: `runs again after a wait or an interruption, because ${reason}`,
  isMissing: true,
});

/** A copy without credentials. Never throws. */
export function copyError(thrown: unknown, classes: ErrorClasses): ErrorCopy {
  const fixOf = (type: string): string => `the class ${type}: add errors: [${type}] to defineWork`;
  try {
    const type = unknownClassOf(thrown, classes);
    if (type) return noCopy(`its error has ${fixOf(type)}`);
    const { error, lostClass } = encodeError(thrown, classes);
    if (JSON.stringify(error).length > MAX_BYTES)
      return noCopy(`its error has over ${MAX_BYTES / 1024} KiB: throw a smaller one`);
    return { error, flaw: lostClass && `a cause of its stored error loses ${fixOf(lostClass)}` };
  } catch {
    // A handler can throw any value, such as a revoked proxy.
    return noCopy("its error cannot be read: throw an Error");
  }
}

/** The name of the thrown value's class, if that cannot be replayed. */
function unknownClassOf(thrown: unknown, classes: ErrorClasses): string | undefined {
  if (typeof thrown !== "object" || thrown === null || Array.isArray(thrown)) return undefined;
  const type = classOf(thrown);
  // Node.js does not export its `AbortError`, so nobody tests for that class.
  const isHidden = (thrown as { code?: unknown }).code === "ABORT_ERR";
  return isHidden || listedNameOf(thrown, classes) || storedNameOf(type, classes)
    ? undefined
    : type.name || "without a name";
}

/** A nested instance of an unknown class gets its nearest known class. Cycles are cut. */
function encodeError(thrown: unknown, classes: ErrorClasses) {
  let count = 0;
  let lostClass: string | undefined;
  /** `hidden` counts the levels from a private field down to the value, and is 0 outside one. */
  const encode = (
    value: unknown,
    key: string,
    path: readonly unknown[],
    hidden: number,
  ): Encoded => {
    if (value === null || typeof value === "boolean") return value;
    if (typeof value === "string" && hidden > 0) return key === "method" ? value : OMITTED;
    if (typeof value === "string") return withoutCredentials(withoutOptions(value, key));
    if (typeof value === "number") return Number.isFinite(value) ? value : ["number", `${value}`];
    if (typeof value === "bigint") return ["bigint", `${value}`];
    const isCut = path.includes(value) || path.length > MAX_DEPTH || ++count > MAX_VALUES;
    if (typeof value !== "object" || isCut) return ["undefined"];
    if (hidden > PRIVATE_DEPTH || (hidden > 0 && ArrayBuffer.isView(value))) return OMITTED;
    const inner = (item: unknown, name = "item"): Encoded =>
      encode(item, name, [...path, value], hidden > 0 || isPrivate(name, item) ? hidden + 1 : 0);
    const entries = (): Encoded[] =>
      Array.from(value as Map<unknown, unknown>, ([name, item]) => [
        "array",
        typeof name === "string" ? [name, inner(item, name)] : [inner(name), inner(item)],
      ]);
    if (value instanceof Date) return ["date", `${value.getTime()}`];
    if (Buffer.isBuffer(value)) return ["buffer", maskedBytes(value).toString("base64")];
    if (Array.isArray(value)) return ["array", value.map((item) => inner(item))];
    if (value instanceof Set) return ["set", [...value].map((item) => inner(item))];
    if (value instanceof Map) return ["map", entries()];
    if (fieldOf(value, Symbol.toStringTag) === "Headers") return ["map", entries(), "Headers"];
    if (hidden === 0 && (key === "cause" || value instanceof Error))
      lostClass ??= unknownClassOf(value, classes);
    const name = listedNameOf(value, classes) ?? nearestKnown(classOf(value), classes);
    const fields = fieldsOf(value, name).map(
      ([own, field, isEnumerable]): Field => [own, inner(field, `${own}`), isEnumerable],
    );
    const lost = hidden === 0 ? lostClassOf(value, classes) : undefined;
    return lost ? ["instance", name, fields, lost] : ["instance", name, fields];
  };
  return { error: encode(thrown, "", [], 0), lostClass };
}

/** Any option of a command can be a secret. */
const withoutOptions = (text: string, field: string): string =>
  /cmd|command|shortMessage/i.test(field) ? text.replace(/ --?[a-z].*/is, ` ${OMITTED}`) : text;

/** The output of a command, or the body of a response. Latin-1 keeps every other byte. */
const maskedBytes = (bytes: Buffer): Buffer =>
  Buffer.from(withoutCredentials(bytes.toString("latin1")), "latin1");

function lostClassOf(value: object, classes: ErrorClasses): LostClass | undefined {
  const name = unknownClassOf(value, classes);
  if (name === undefined) return undefined;
  const methods = Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(value)))
    // Printing or awaiting an object reads some methods without using it.
    .filter(([key]) => !(key in Object.prototype) && key !== "toJSON" && key !== "then")
    .flatMap(([key, member]) => (typeof member.value === "function" ? key : []));
  return methods.length > 0 ? [name, methods] : undefined;
}

/** Handlers choose their path by a response's headers, and by fields such as `_tag` and `_data`. */
function isPrivate(field: string, value: unknown): boolean {
  const isMap = typeof value === "object" && value !== null && !Array.isArray(value);
  // An instance in such a field is the internal state of a library, such as a socket.
  if (isMap && field.startsWith("_") && classOf(value).name !== "Object") return true;
  if (isMap && /^(response)?headers$/i.test(field)) return false;
  return isPrivateField(field.replace(/^_+/, ""), value);
}

/**
 * Throws if a class is no longer known. No constructor of the caller's is run. `onFlaw` is
 * called when something is read that was not stored, with a text like that of `ErrorCopy.flaw`.
 */
export function decodeError(
  encoded: Encoded,
  classes: ErrorClasses,
  onFlaw: (flaw: string) => void,
): unknown {
  if (typeof encoded !== "object" || encoded === null) return encoded;
  const decode = (item: Encoded): unknown => decodeError(item, classes, onFlaw);
  const reportOmitted = (field: string): void =>
    onFlaw(`its stored error omits ${field}, which may be a credential: do not read it`);
  switch (encoded[0]) {
    case "undefined":
      return undefined;
    case "number":
      return Number(encoded[1]);
    case "bigint":
      return BigInt(encoded[1]);
    case "date":
      return new Date(Number(encoded[1]));
    case "buffer":
      return Buffer.from(encoded[1], "base64");
    case "array":
      return encoded[1].map(decode);
    case "set":
      return new Set(encoded[1].map(decode));
    case "map": {
      const entries = encoded[1].map(decode) as [string, string][];
      const map = encoded.length > 2 ? new Headers(entries) : new Map(entries);
      const read = map.get.bind(map);
      const get = (key: string): unknown => {
        if (hasOmission(read(key))) reportOmitted(key);
        return read(key);
      };
      return Object.defineProperty(map, "get", { value: get, writable: true, configurable: true });
    }
    case "instance": {
      const instance = emptyInstance(encoded[1], encoded[2], classes);
      const define = (
        name: PropertyKey,
        value: unknown,
        enumerable: boolean,
        onRead?: () => void,
      ): void => {
        const get = (): unknown => {
          onRead?.();
          return value;
        };
        const set = (next: unknown): void => define(name, next, enumerable);
        const access = onRead ? { get, set } : { value, writable: true };
        Object.defineProperty(instance, name, { ...access, enumerable, configurable: true });
      };
      const [type, methods = []] = encoded[3] ?? [];
      for (const method of methods.filter((name) => !(name in instance))) {
        const fix = "list that class in errors, unless it has private fields";
        const flaw = `its stored error lacks the method ${method} of ${type}: ${fix}`;
        define(method, undefined, false, () => onFlaw(flaw));
      }
      for (const [key, field, enumerable] of encoded[2]) {
        const value = decode(field);
        const onRead = hasOmission(value) ? () => reportOmitted(`${key}`) : undefined;
        define(typeof key === "string" ? key : Symbol.for(key[0]), value, enumerable, onRead);
      }
      return instance;
    }
  }
}

/** Whether the value is a string with a part left out, or a list that has one. */
const hasOmission = (value: unknown): boolean =>
  Array.isArray(value)
    ? value.some(hasOmission)
    : typeof value === "string" && value.includes(OMITTED);

function emptyInstance(name: string, fields: readonly Field[], classes: ErrorClasses): object {
  const type = classes.get(name);
  if (type === undefined) throw new RangeError(`the class ${name} is not known`);
  const textOf = (key: string): string => `${fields.find(([own]) => own === key)?.[1]}`;
  if (type === DOMException) return new DOMException(textOf("message"), textOf("name"));
  const isError = type === Error || type.prototype instanceof Error;
  return Object.setPrototypeOf(isError ? new Error() : {}, type.prototype);
}

/** The own fields, and what a getter or an unknown class provides of an error's usual ones. */
function fieldsOf(value: object, className: string) {
  // The `headers` of a response of Node.js are a getter that no loop finds.
  const usual = className === "Object" ? ["headers"] : ["name", "message", "code", "headers"];
  const keys = new Set([...Reflect.ownKeys(value), ...usual.filter((key) => key in value)]);
  // The fields of a `Response` are enumerable getters of its class.
  for (const key in value) keys.add(key);
  return [...keys].flatMap((key) => {
    const stored = typeof key === "string" ? key : Symbol.keyFor(key);
    const field = fieldOf(value, key);
    if (stored === undefined || typeof field === "function") return [];
    const isEnumerable = Object.getOwnPropertyDescriptor(value, key)?.enumerable === true;
    return [[typeof key === "string" ? key : ([stored] as const), field, isEnumerable] as const];
  });
}

function fieldOf(value: object, key: string | symbol): unknown {
  try {
    return Reflect.get(value, key);
  } catch {
    return undefined;
  }
}

/** The errors of Node.js have hidden subclasses, whose `constructor` is the built-in one. */
function classOf(value: object): ErrorClass {
  const type: unknown = Object.getPrototypeOf(value)?.constructor;
  return typeof type === "function" ? (type as ErrorClass) : Object;
}

/** A built-in class can be that of another realm, as under Jest. */
function storedNameOf(type: ErrorClass, classes: ErrorClasses): string | undefined {
  for (const [name, known] of classes) if (known === type) return name;
  return classes.has(type.name) && String(type).includes("[native code]") ? type.name : undefined;
}

/** A library can throw a twin of the class that it exports, as zod does. */
function listedNameOf(value: object, classes: ErrorClasses): string | undefined {
  const name = `listed ${classOf(value).name}`;
  const type = classes.get(name);
  return type !== undefined && value instanceof type ? name : undefined;
}

function nearestKnown(type: unknown, classes: ErrorClasses): string {
  if (typeof type !== "function") return "Object";
  const name = storedNameOf(type as ErrorClass, classes);
  return name ?? nearestKnown(Object.getPrototypeOf(type), classes);
}
