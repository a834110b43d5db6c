import { describe, expect, it } from "vitest";
import {
  type Check,
  type Diagnostic,
  either,
  flag,
  instant,
  listOf,
  mapOf,
  numberFrom,
  oneOf,
  readPlain,
  text,
  textUpTo,
  utf8Length,
  variantOf,
  versionOf,
  wholeNumber,
} from "../src/index.ts";

function problemsOf(check: Check, value: unknown): readonly string[] {
  const problems: Diagnostic[] = [];
  check(value, "", problems);
  return problems.map(({ code, pointer, message }) => `${code} ${pointer}: ${message}`);
}

describe("shapes", () => {
  it.each<[Check, unknown, string | undefined]>([
    [text, "a", undefined],
    [text, "", "shape.empty : must not be empty"],
    [text, 5, "shape.type : must be a string"],
    [flag, 0, "shape.type : must be true or false"],
    [wholeNumber(1, 3), 3, undefined],
    [wholeNumber(1, 3), 4, "limit.range : must be a whole number from 1 to 3"],
    [wholeNumber(1, 3), 0, "limit.range : must be a whole number from 1 to 3"],
    [wholeNumber(1, 3), 1.5, "shape.type : must be a whole number"],
    [numberFrom(0, 1), 0.5, undefined],
    [numberFrom(0, 1), Number.NaN, "shape.type : must be a number"],
    [oneOf(["a", "b"]), "b", undefined],
    [oneOf(["a", "b"]), "c", "shape.enum : must be one of a, b"],
    [listOf(text, 1), [], "shape.empty : must not be empty"],
    [listOf(text), ["a", 5], "shape.type /1: must be a string"],
    [either(text, listOf(text)), ["a"], undefined],
    [instant, 0.5, "shape.type : must be epoch milliseconds"],
    [instant, 1e15, "limit.range : must be epoch milliseconds within the years 0000 to 9999"],
    [textUpTo(4), "ää", undefined],
    [textUpTo(4), "ääa", "limit.range : must be at most 4 bytes of UTF-8"],
  ])("%#: %j", (check, value, expected) => {
    expect(problemsOf(check, value)).toEqual(expected === undefined ? [] : [expected]);
  });

  it("a map tells what is missing and what it does not know, each with its pointer", () => {
    const map = mapOf({ name: text }, { size: wholeNumber(0, 9) });
    expect(problemsOf(map, { nmae: "x", "a/b": 1, size: undefined })).toEqual([
      "shape.missing /name: name is missing",
      'shape.unknown-key /nmae: "nmae" is not a known field',
      'shape.unknown-key /a~1b: "a/b" is not a known field',
    ]);
    expect(problemsOf(map, [])).toEqual(["shape.type : must be a map"]);
    expect(problemsOf(map, Object.create({ name: "inherited" }))).toEqual([
      "shape.type : must be a map",
    ]);
  });

  it("of data whose version is not known, only that is reported", () => {
    const check = versionOf([1, 2], mapOf({ v: wholeNumber(1, 2), name: text }));
    expect(problemsOf(check, { v: 3, anything: "else" })).toEqual([
      "version.unsupported /v: this release supports version 1 and 2",
    ]);
    expect(problemsOf(check, { v: 2 })).toEqual(["shape.missing /name: name is missing"]);
  });

  it("the check of a list or a map stops after twenty problems", () => {
    const list = listOf(mapOf({ a: text }, {}, { open: true }));
    expect(problemsOf(list, new Array(5_000_000).fill(1))).toHaveLength(20);
    const keys = Object.fromEntries(Array.from({ length: 10_000 }, (_, i) => [`k${i}`, 1]));
    expect(problemsOf(mapOf({}), keys)).toHaveLength(20);
  });
});

describe("plain data", () => {
  const read = (value: unknown) => readPlain(value, () => {});

  it("is copied, without fields that are undefined and without a minus before zero", () => {
    const value = { a: -0, b: undefined, c: [{ d: null }], ["__proto__"]: 1 };
    const { copy, problems } = read(value);
    expect(problems).toEqual([]);
    expect(copy).toStrictEqual(JSON.parse(JSON.stringify(value)));
    expect((copy as typeof value).c[0]).not.toBe(value.c[0]);
  });

  it.each<[string, unknown, string]>([
    ["a function", { a: () => 1 }, "shape.type /a"],
    ["a number that JSON has no text for", [1, Number.NaN], "shape.type /1"],
    ["a Map", { a: { b: new Map() } }, "shape.type /a/b"],
    ["a hole", { a: new Array(1) }, "shape.type /a"],
    [
      "a getter that throws",
      Object.defineProperty({}, "a", {
        enumerable: true,
        get: () => {
          throw new Error("no");
        },
      }),
      "shape.type /a",
    ],
  ])("%s is refused where it stands", (_, value, expected) => {
    expect(read(value).problems.map(({ code, pointer }) => `${code} ${pointer}`)).toEqual([
      expected,
    ]);
  });
});

it("a map without its kind gets the list of kinds", () => {
  const backoff = variantOf("kind", {
    None: mapOf({ kind: text }),
    Constant: mapOf({ kind: text }),
  });
  expect(readPlain({ type: "Constant" }, backoff).problems).toMatchObject([
    {
      code: "shape.missing",
      pointer: "/kind",
      allowed: ["None", "Constant"],
      message: "kind is missing: it is one of None, Constant",
    },
  ]);
});

it("the length in UTF-8 is what an encoder makes of the text", () => {
  for (const value of [
    "",
    "a",
    "ä",
    "€",
    "😀",
    "a😀b",
    "\ud800",
    "\ud800a",
    "\udc00\ud800",
    "é€",
  ]) {
    expect(utf8Length(value)).toBe(new TextEncoder().encode(value).length);
  }
});
