// A handler tests a caught error with `instanceof` and reads its fields, so a replayed one must
// have the same class and fields. `errors/thrown.ts` stores errors for people, as text.

import { JobSpecError } from "@mesh/jobs";
import {
  isCredential,
  isCredentialValue,
  isPrivateField,
  isRequest,
  looksGenerated,
  mayBePrivateField,
  OMITTED,
  withoutCredentials,
} from "../../errors/credentials.ts";
import {
  ChildFailedError,
  PermanentError,
  StepTimeoutError,
  StoreError,
} from "../../errors/errors.ts";
import { type ErrorClass, holdInstanceTests, onInstanceTest } from "../../errors/instance-tests.ts";
import { fieldOf, headlineOf } from "../../errors/thrown.ts";
import type { ErrorCopy, Field, LostClass } from "../../model/stored-failures.ts";
import { encodeOrRefuse, parseStoredValue } from "../../model/values.ts";

const MAX_BYTES = 256 * 1024;
/** The levels of a request that keep their shape, so that `config.headers.x` can be read. */
const REQUEST_DEPTH = 2;

/** The most characters of a string, items of a collection, and levels of objects. */
type Limits = readonly [length: number, items: number, depth: number];
/** The first limits under which a copy fits are used, so only its largest fields are cut. */
const LIMITS: readonly Limits[] = [
  [MAX_BYTES, MAX_BYTES, 8],
  [65_536, 1_024, 8],
  [16_384, 256, 8],
  [4_096, 64, 8],
  // An error can lead to a socket, and from there to much of the process.
  [1_024, 64, 4],
  [256, 32, 2],
  [256, 32, 0],
];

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
/** Mesh's classes by their stored names, because a minifier changes those of the classes. */
const OWN = { ChildFailedError, JobSpecError, PermanentError, StepTimeoutError, StoreError };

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

/** Something that a handler has asked of a stored error, and that the copy may lack. */
export interface Flaw {
  /** What is missing, and the fix. It continues "the step failed in an earlier run, and". */
  readonly text: string;
  /** False if the handler may not depend on it, as when it only prints the error. */
  readonly isCertain?: boolean;
}

/** A copy without credentials, or only the message of an unreadable error. Never throws. */
export function copyError(thrown: unknown, classes: ErrorClasses): ErrorCopy {
  for (const limits of LIMITS) {
    try {
      const copy = encodeError(thrown, classes, limits);
      if (JSON.stringify(copy).length <= MAX_BYTES) return copy;
    } catch {
      // The copy is too large, or the handler has thrown a value such as a revoked proxy.
    }
  }
  return ["instance", "", [["message", headlineOf(thrown).message.slice(0, 1_000), false]]];
}

/**
 * Stands for an error that format 8 did not copy, so any value of a field would be a guess.
 * `reason` may name its class.
 */
export function missingError(reason: string, decoding: Decoding): unknown {
  const name = /the class (\S+):/.exec(reason)?.[1];
  const copy = decodeError(
    name ? ["instance", "", [], [name, []]] : ["instance", "", []],
    decoding,
  );
  const text = "its error was not stored: call retry(id, { force: true }) to run the step again";
  const refuse = (): never => decoding.onFlaw({ text, isCertain: true }) as never;
  // `await` reads `then`, and Mesh tests an error for the symbols of its own classes.
  const isField = (key: PropertyKey): boolean => typeof key === "string" && key !== "then";
  return new Proxy(copy as object, {
    get: (_, key) => (isField(key) ? refuse() : undefined),
    has: (_, key) => isField(key) && refuse(),
    ownKeys: refuse,
  });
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

/** Where a value is in an error. */
interface Place {
  /** The fields that lead to it. An item has the name of its list. */
  readonly names: readonly string[];
  readonly owners: readonly unknown[];
  /** The levels from a request or a private field down to the value, and 0 outside one. */
  readonly level: number;
  readonly isPrivate: boolean;
}

/**
 * An instance of an unknown class gets its nearest known class. Cycles are cut. Throws as soon as
 * the copy is sure to be too large.
 */
function encodeError(thrown: unknown, classes: ErrorClasses, limits: Limits): ErrorCopy {
  const [maxLength, maxItems, maxDepth] = limits;
  let size = 0;
  const grow = (length: number): void => {
    size += length;
    if (size > MAX_BYTES) throw new RangeError("the copy is too large");
  };
  /** More than is kept is masked, because a URL that is cut before its `@` has no password. */
  const encodeText = (text: string, place: Place): string => {
    grow(Math.min(text.length, maxLength));
    const masked = withoutCredentials(text.slice(0, 2 * maxLength));
    if (isHiddenText(masked, place)) return OMITTED;
    return text.length > maxLength ? masked.slice(0, maxLength) + OMITTED : masked;
  };
  const encode = (value: unknown, place: Place): ErrorCopy => {
    const { owners, level } = place;
    grow(2);
    if (value === null || typeof value === "boolean") return value;
    if (typeof value === "string") return encodeText(value, place);
    if (typeof value === "number" && isHiddenNumber(value, place)) return OMITTED;
    if (typeof value === "number") return Number.isFinite(value) ? value : ["number", `${value}`];
    if (typeof value === "bigint") return ["bigint", `${value}`];
    grow(10);
    if (typeof value !== "object" || owners.includes(value) || owners.length > maxDepth)
      return ["undefined"];
    if (value instanceof Date) return ["date", `${value.getTime()}`];
    const tag = fieldOf(value, Symbol.toStringTag);
    if (typeof tag === "string" && tag.startsWith("Temporal.")) {
      const json = encodeOrRefuse(value, { maxBytes: MAX_BYTES });
      if (typeof json === "string") return ["temporal", json];
    }
    if (level > REQUEST_DEPTH || (level > 0 && ArrayBuffer.isView(value))) return OMITTED;
    if (Buffer.isBuffer(value)) {
      // The output of a command, or the body of a response. Latin-1 keeps every other byte.
      const text = encodeText(value.toString("latin1", 0, 2 * maxLength), place);
      return ["buffer", Buffer.from(text, "latin1").toString("base64")];
    }
    const inner = (item: unknown, name?: string): ErrorCopy =>
      encode(item, placeIn(place, value, item, name));
    const first = <T>(items: Iterable<T>): T[] => Iterator.from(items).take(maxItems).toArray();
    const list = (type: "array" | "set", items: Iterable<unknown>, count: number): ErrorCopy => {
      const kept = first(items).map((item) => inner(item));
      return count > maxItems ? [type, kept, "cut"] : [type, kept];
    };
    const entries = (): ErrorCopy[] =>
      first(value as Map<unknown, unknown>).map(([name, item]) => [
        "array",
        typeof name === "string" ? [name, inner(item, name)] : [inner(name), inner(item)],
      ]);
    if (Array.isArray(value)) return list("array", value, value.length);
    if (value instanceof Set) return list("set", value, value.size);
    if (value instanceof Map)
      return value.size > maxItems ? ["map", entries(), "cut"] : ["map", entries()];
    if (tag === "Headers") return ["map", entries(), "Headers"];
    const name = listedNameOf(value, classes) ?? nearestKnown(classOf(value), classes);
    const lost = level === 0 ? lostClassOf(value, classes) : undefined;
    const all = fieldsOf(value, name, lost?.getters);
    const fields = first(all).map(
      ([own, field, isEnumerable]): Field => [own, inner(field, `${own}`), isEnumerable],
    );
    if (all.length > maxItems) fields.push(MORE_FIELDS);
    return lost ? ["instance", name, fields, lost.type] : ["instance", name, fields];
  };
  return encode(thrown, { names: [], owners: [], level: 0, isPrivate: false });
}

/** The place of a field of `owner`, or of an item, which has no name. */
function placeIn(outer: Place, owner: object, value: unknown, field = ""): Place {
  const name = field.replace(/^_+/, "");
  const isInstance =
    typeof value === "object" &&
    value !== null &&
    !Array.isArray(value) &&
    classOf(value).name !== "Object";
  const isPrivate =
    outer.isPrivate ||
    isPrivateField(name, value, outer.names.at(-1) ?? "") ||
    // An instance in a field such as `_socket` is the internal state of a library.
    (name !== field && (isInstance || outer.level > 0)) ||
    (outer.level > 0 && (BODY.test(name) || isCredential(name, value)));
  return {
    names: field === "" ? outer.names : [...outer.names, name],
    owners: [...outer.owners, owner],
    level: outer.level > 0 || isPrivate || isRequest(name, value) ? outer.level + 1 : 0,
    isPrivate,
  };
}

/** The fields in which clients keep the body of a request. */
const BODY = /^(data|body|json|form|variables)$/;

/** In a request, any generated word can be a credential, such as the path of a webhook. */
function isHiddenText(text: string, { names, level, isPrivate }: Place): boolean {
  if (isPrivate) return names.at(-1) !== "method";
  // Any option of a command can be a secret.
  const isCommand = /cmd|command|shortMessage/i.test(names.at(-1) ?? "");
  if (isCommand && looksGenerated(/ --?[a-z].*/is.exec(text)?.[0] ?? "")) return true;
  return level > 0 ? looksGenerated(text) : isCredentialValue(names, text);
}

const isHiddenNumber = (value: number, { names, isPrivate }: Place): boolean =>
  (isPrivate && names.some((name) => BODY.test(name))) ||
  mayBePrivateField(names.at(-1) ?? "", value);

/** What the copy of an instance loses with its class. An error's getters are copied as fields. */
function lostClassOf(
  value: object,
  classes: ErrorClasses,
): { readonly type: LostClass; readonly getters: readonly string[] } | undefined {
  const name = unknownClassOf(value, classes);
  if (name === undefined) return undefined;
  const [names, methods, getters]: [string[], string[], string[]] = [[], [], []];
  let prototype: object | null = Object.getPrototypeOf(value);
  for (; prototype; prototype = Object.getPrototypeOf(prototype)) {
    const type = classOf(Object.create(prototype));
    if (storedNameOf(type, classes)) break;
    names.push(type.name);
    for (const [key, member] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      // Printing or awaiting an object reads some methods without using it.
      if (key in Object.prototype || key === "toJSON" || key === "then") continue;
      (typeof member.value === "function" ? methods : getters).push(key);
    }
  }
  const isUnseen = !Object.prototype.isPrototypeOf.call(Error, classOf(value));
  const type: LostClass = [name, methods, names.slice(1), isUnseen];
  return { type, getters: value instanceof Error ? getters : [] };
}

interface Decoding {
  readonly classes: ErrorClasses;
  /** Called when the handler meets a `Flaw`. */
  readonly onFlaw: (flaw: Flaw) => void;
  /** `instanceof` is observed until `releaseInstanceTests` is called with this. */
  readonly holder: object;
}

/** No constructor of the caller's is run. */
export function decodeError(encoded: ErrorCopy, decoding: Decoding): unknown {
  if (typeof encoded !== "object" || encoded === null) return encoded;
  const { onFlaw } = decoding;
  const decode = (item: ErrorCopy): unknown => decodeError(item, decoding);
  const reportOmitted = (field: string): void =>
    onFlaw({
      text: `its stored error omits ${field}, which is large or may be a secret: do not read it`,
    });
  switch (encoded[0]) {
    case "undefined":
      return undefined;
    case "number":
      return Number(encoded[1]);
    case "bigint":
      return BigInt(encoded[1]);
    case "date":
      return new Date(Number(encoded[1]));
    case "temporal":
      return parseStoredValue(encoded[1]);
    case "buffer":
      return Buffer.from(encoded[1], "base64");
    case "array":
      return encoded[1].map(decode);
    case "set":
      return new Set(encoded[1].map(decode));
    case "map": {
      const entries = encoded[1].map(decode) as [string, string][];
      const map = encoded[2] === "Headers" ? new Headers(entries) : new Map(entries);
      const read = map.get.bind(map);
      const get = (key: string): unknown => {
        if (hasOmission(read(key))) reportOmitted(key);
        return read(key);
      };
      return Object.defineProperty(map, "get", { value: get, writable: true, configurable: true });
    }
    case "instance": {
      const instance = emptyInstance(encoded, decoding);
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
        const text = `its stored error lacks the method ${method} of ${type}: ${fix}`;
        define(method, () => onFlaw({ text, isCertain: true }), false);
      }
      for (const [key, field, enumerable] of encoded[2]) {
        const value = decode(field);
        const onRead =
          hasOmission(value) || isCut(field) ? () => reportOmitted(`${key}`) : undefined;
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

/** The last field of an object that had more. */
const MORE_FIELDS: Field = [OMITTED, true, false];

const isCut = (field: ErrorCopy): boolean =>
  Array.isArray(field) &&
  (field[0] === "instance" ? field[2].at(-1)?.[0] === OMITTED : field[2] === "cut");

/** An instance of the stored class, or of a stand-in with its name that sees `instanceof`. */
function emptyInstance(
  [, name, fields, lost]: Extract<ErrorCopy, readonly ["instance", ...unknown[]]>,
  { classes, onFlaw, holder }: Decoding,
): object {
  const [lostName = name.replace("listed ", ""), , bases = [], isUnseen] = lost ?? [];
  // A class may have been listed since, to repair a Job that failed for its lack.
  const own = classes.get(lost ? `listed ${lostName}` : name);
  const type = own ?? classes.get(name) ?? Error;
  const textOf = (key: string): string => `${fields.find(([field]) => field === key)?.[1]}`;
  if (type === DOMException) return new DOMException(textOf("message"), textOf("name"));
  const isError = type === Error || type.prototype instanceof Error;
  const instance: object = Object.setPrototypeOf(isError ? new Error() : {}, type.prototype);
  if (name === "")
    onFlaw({ text: "its error was too large or could not be stored: throw another" });
  if (own || lostName === "") return instance;
  const standIn = Object.defineProperty(() => {}, "name", { value: lostName });
  const fix = `add errors: [${lostName}] to defineWork`;
  const text = `the handler depends on its class ${lostName}: ${fix}`;
  const suspecting =
    <T>(value: T) =>
    (): T => {
      onFlaw({ text });
      return value;
    };
  const prototype = Object.create(type.prototype, { constructor: { get: suspecting(standIn) } });
  // Each `instanceof` asks the prototype for the next.
  const trap = { getPrototypeOf: suspecting(type.prototype) };
  Object.setPrototypeOf(instance, isUnseen ? new Proxy(prototype, trap) : prototype);
  holdInstanceTests(holder);
  onInstanceTest(instance, (tested) => {
    if (![...classes.values()].includes(tested))
      onFlaw({ text, isCertain: [lostName, ...bases].includes(tested.name) });
  });
  return instance;
}

/** The own fields, and what a getter or an unknown class provides of an error's usual ones. */
function fieldsOf(
  value: object,
  className: string,
  getters: readonly string[] = [],
): readonly (readonly [Field[0], unknown, boolean])[] {
  // The `headers` of a response of Node.js are a getter that no loop finds.
  const usual = className === "Object" ? ["headers"] : ["name", "message", "code", "headers"];
  const keys = new Set([
    ...Reflect.ownKeys(value),
    ...usual.filter((key) => key in value),
    ...getters,
  ]);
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
