// Makes one mistake at a time in a valid call of each export of the four pure packages. The result
// must be the right one, or an error that names the argument. The test is in this package because
// it depends on the other three.
import { createRequire } from "node:module";
import { inspect, isDeepStrictEqual } from "node:util";
import { checkSchedule, createSchedule, decideStarts } from "@mesh/concurrency";
import {
  checkTiming,
  type Diagnostic,
  occurrences,
  parseCron,
  type Timetable,
  timetable,
} from "@mesh/cron";
import { activeRun, createJob } from "@mesh/jobs";
import { describe, expect, it } from "vitest";
import { type Call, RETURNED, TABLES } from "./valid-calls.ts";

type Data = Record<string, unknown>;
type Export = (...values: unknown[]) => unknown;

it("every entry point has a table", () => {
  const require = createRequire(import.meta.url);
  const entries = ["cron", "concurrency", "jobs", "declaration"].flatMap((name) =>
    Object.keys(require(`@mesh/${name}/package.json`).exports)
      .filter((entry) => !/testing$|\.json$/.test(entry))
      .map((entry) => `@mesh/${name}${entry.slice(1)}`),
  );
  expect(TABLES.map(([name]) => name)).toEqual(expect.arrayContaining(entries));
});

describe.each(TABLES)("%s", (_, functions, rows) => {
  it("has a row for every function", () => {
    const names = Object.entries(functions)
      .filter(([, value]) => typeof value === "function" && !(value.prototype instanceof Error))
      .map(([name]) => name);
    expect(Object.keys(rows).sort()).toEqual(names.sort());
  });

  it.each(Object.entries(rows))("%s is right or names the wrong argument", (name, calls) => {
    const run: Export = Reflect.get(functions, name).bind(functions);
    expect([calls].flat().flatMap((call) => failuresOf(run, call))).toEqual([]);
  });
});

/** The instants in objects that may be absent. `null` may then mean the same. */
const OPTIONAL =
  /(\?|\?\.\w+|window\.through|options\.from|pausedUntil|effectiveFrom|(start|end|started|ended|deadline|occurrence|scheduled|lastSchedule)At)$/;
const ENGINE_ERROR =
  /Cannot (read|destructure|use|convert|mix)|is not (a function|iterable)|time value|valueOf/;
const ZONE_KEYS: Readonly<Record<string, string>> = { timeZone: "timezone", timezone: "timeZone" };

interface Mistake {
  readonly what: string;
  /** Leads to the wrong value. */
  readonly path: readonly string[];
  /** What replaces that value in its object. */
  readonly fields: Data;
  /** What is right besides an error: the valid call's result, that without the value, or any. */
  readonly allows: "same" | "absent" | "any" | "error";
}

function* mistakesIn(
  data: Data,
  above: readonly string[],
  isReturned: boolean,
): Generator<Mistake> {
  for (const [key, value] of Object.entries(data)) {
    const path = [...above, key];
    const mistake = (what: string, wrong: unknown, allows: Mistake["allows"]): Mistake => ({
      what,
      path,
      fields: { [key]: wrong },
      allows,
    });
    const isOptional = OPTIONAL.test(path.join("."));
    const ms = instantIn(value);
    if (above.length === 0) yield mistake("missing", undefined, isOptional ? "any" : "error");
    else if (!isReturned && !Array.isArray(data)) {
      yield mistake("missing", undefined, ms === undefined || isOptional ? "any" : "same");
    }
    if (ms !== undefined) {
      yield mistake("a Date", new Date(ms), "same");
      yield mistake("an invalid Date", new Date(Number.NaN), "same");
      const instant = Temporal.Instant.fromEpochMilliseconds(ms);
      yield mistake("a Temporal.Instant", instant, "same");
      yield mistake("a Temporal.ZonedDateTime", instant.toZonedDateTimeISO("UTC"), "same");
      yield mistake("an ISO string", new Date(ms).toISOString(), "same");
      if (value === ms) yield mistake("a string of digits", String(ms), "same");
      yield mistake("NaN", Number.NaN, "same");
      yield mistake("null", null, isOptional ? "absent" : "same");
    }
    const other = ZONE_KEYS[key];
    if (other) yield { what: other, path, fields: { [other]: value }, allows: "same" };
    if (Array.isArray(value) && !isReturned) yield mistake("a Set", new Set(value), "same");
    if (isData(value)) yield* mistakesIn(value, path, isReturned || RETURNED.has(value));
  }
}

/** One line for each mistake that leads to a wrong result or an unhelpful error. */
function failuresOf(run: Export, call: Call): string[] {
  const right = attempt(run, call);
  if (right.isThrown) return [`the valid call throws: ${right.error}`];
  return [...mistakesIn(call, [], false)].flatMap(({ what, path, fields, allows }) => {
    const originals = new Map<unknown, unknown>();
    const { result, error } = attempt(run, edited(call, path, fields, originals), originals);
    const isRefused = error !== undefined && error !== right.error;
    if (isRefused && namesArgument(error, call, path)) return [];
    if (!isRefused && allows !== "error" && isDeepStrictEqual(result, right.result)) return [];
    const found = error ?? inspect(result, { depth: 9, breakLength: Infinity, compact: true });
    const failure = `${path.join(".")} is ${what}: ${found.slice(0, 200)}`;
    if (isRefused) return failure;
    if (allows === "any") return /NaN|undefined/.test(found) && result !== undefined ? failure : [];
    const absent = attempt(run, edited(call, path, {}, new Map()));
    return allows === "absent" && isDeepStrictEqual(result, absent.result) ? [] : failure;
  });
}

/** The error names a part of the path, or a field that a missing argument would have had. */
function namesArgument(error: string, call: Call, path: readonly string[]): boolean {
  const argument = call[path[0] as string];
  const fields = path.length === 1 && isData(argument) ? Object.keys(argument) : [];
  const names = [...path, ...fields]
    .filter((name) => /\D/.test(name))
    .join("|")
    .replaceAll("?", "");
  return !ENGINE_ERROR.test(error) && new RegExp(`\\b(${names})\\b`, "i").test(error);
}

/** A copy with the value at `path` replaced. `originals` maps each copied object to its source. */
function edited(
  data: Data,
  [key, ...rest]: readonly string[],
  fields: Data,
  originals: Map<unknown, unknown>,
): Data {
  const entries = Object.entries(data).flatMap(([name, value]) => {
    if (name !== key) return [[name, value]];
    return rest.length === 0
      ? Object.entries(fields)
      : [[name, edited(value as Data, rest, fields, originals)]];
  });
  const copy = Object.assign(Array.isArray(data) ? [] : {}, Object.fromEntries(entries));
  originals.set(copy, data);
  return copy;
}

/** The result of a call, and the error that it throws or returns as diagnostics. */
function attempt(
  run: Export,
  call: Call,
  originals = new Map<unknown, unknown>(),
): { result?: unknown; error?: string | undefined; isThrown?: true } {
  try {
    const result = comparable(run(...Object.values(call)), originals);
    const diagnostics: (Diagnostic | undefined)[] = [Object(result).diagnostics ?? result].flat();
    const errors = diagnostics.flatMap((one) =>
      one?.severity === "error" ? `${one.pointer ?? ""} ${one.message}` : [],
    );
    return { result, error: errors.join("\n") || undefined };
  } catch (error) {
    return { error: String(error), isThrown: true };
  }
}

/** A result as plain data. An object of the caller's that is only handed back counts as valid. */
function comparable(result: unknown, originals: Map<unknown, unknown>, isNested = false): unknown {
  const value = originals.get(result) ?? result;
  // Cron's search returns Dates if it is given Dates. Within an object, a Date is a leak.
  if (value instanceof Date && !isNested) return value.getTime();
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return value;
  if ("between" in value) return (value as Timetable).between(YEAR.from, YEAR.through, 20);
  if (Symbol.iterator in value) {
    const items: unknown[] = [];
    for (const item of value as Iterable<unknown>) {
      if (items.push(comparable(item, originals, isNested)) === 100) break;
    }
    return items;
  }
  if (!isData(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, one]) => [key, comparable(one, originals, true)]),
  );
}

/** The valid calls have all their instants in this year, and no other number so large. */
const YEAR = { from: Date.UTC(2027, 0), through: Date.UTC(2028, 0) };

function instantIn(value: unknown): number | undefined {
  if (typeof value === "string" && /^2027-.*Z$/.test(value)) return Date.parse(value);
  return typeof value === "number" && value >= YEAR.from ? value : undefined;
}

function isData(value: unknown): value is Data {
  return Array.isArray(value) || value?.constructor === Object;
}

it.each([1.8e12, new Date(1.8e12), "2027-01-01"])("%j in place of options is refused", (at) => {
  const spec = { name: "report", schedule: "0 9 * * *" };
  const { state } = createJob({ name: "report" }, { jobId: "a", namespace: "default", now: 0 });
  expect(() => checkSchedule(spec, at as never)).toThrow("options must be an object: { now }");
  expect(() => checkTiming(spec, at as never)).toThrow("{ after }");
  expect(() => activeRun(state, at as never)).toThrow("{ occurrenceAt }");
});

it("a field in the wrong argument is refused", () => {
  const spec = { name: "report", schedule: "0 9 * * *" };
  const extra = { timeZone: "Asia/Tokyo", backoffLimit: 3 };
  const context = { uid: "a", jobId: "a", namespace: "default", now: 0, after: 0, ...extra };
  expect(() => createSchedule(spec, context)).toThrow("timeZone belongs in the spec");
  expect(() => createJob({ name: "report" }, context)).toThrow("backoffLimit belongs in the spec");
  expect(() => occurrences(parseCron("0 9 * * *"), context, { limit: 1 })).toThrow("timeZone");
  expect(() => timetable(spec, { dialect: "vixie" } as never)).toThrow("dialect belongs");
  const facts = { limits: { concurrency: 5 as never }, handler: { running: 9 }, now: 0 };
  expect(() => decideStarts(facts)).toThrow("limits.concurrency");
});
