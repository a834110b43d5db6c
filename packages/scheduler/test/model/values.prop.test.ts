import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { HandlerContext } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

/** A value, what it must come back as, and the path of its first part that must be refused. */
interface Case {
  readonly given: unknown;
  readonly wanted?: unknown;
  readonly refusedAt?: readonly (string | number)[];
}

const same = (given: unknown): Case => ({ given, wanted: given });
const zoned = fc
  .tuple(
    fc.bigInt(-(10n ** 19n), 10n ** 19n),
    fc.constantFrom("UTC", "Europe/Berlin", "Africa/Monrovia", "+05:45"),
    fc.constantFrom("iso8601", "hebrew"),
  )
  .map(([at, zone, calendar]) => new Temporal.ZonedDateTime(at, zone, calendar));
const temporal = fc.oneof(
  zoned.chain((at) =>
    fc.constantFrom<unknown>(
      at,
      at.toInstant(),
      at.toPlainDateTime(),
      at.toPlainDate(),
      at.toPlainTime(),
      at.toPlainDate().toPlainYearMonth(),
      at.toPlainDate().toPlainMonthDay(),
    ),
  ),
  fc
    .tuple(fc.constantFrom("days", "minutes", "milliseconds"), fc.integer())
    .map(([unit, count]) => Temporal.Duration.from({ [unit]: count })),
);
const kept = fc.oneof(
  fc.string({ unit: "binary" }),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => number + 0 || 0),
  fc.constantFrom(null, true, "2026-01-01T00:00:00.000Z", "YQ=="),
  fc.date({ noInvalidDate: true }),
  fc.uint8Array().map((bytes) => Buffer.from(bytes).subarray(1)),
  fc.float32Array(),
  fc.bigInt64Array(),
  fc.bigInt(),
  temporal,
);
/** Only a step keeps these. */
const INVALID: unknown[] = [Number.NaN, Infinity, new Date(Number.NaN)];
const refused = fc.constantFrom<unknown>(
  ...INVALID,
  Symbol("a"),
  new Set([1]),
  new Map([[1, 2]]),
  { [Symbol("or")]: 1 },
  Object.assign([1], { total: 9 }),
);
const key = fc.oneof(
  fc.constantFrom("value", "dates", "types", "error", "__proto__"),
  fc.stringMatching(/^[a-z]{1,3}$/),
);

function combine(parts: readonly (readonly [string | number, Case])[], isList: boolean): Case {
  const build = (field: "given" | "wanted") =>
    isList
      ? parts.map(([, part]) => part[field])
      : Object.fromEntries(parts.map(([name, part]) => [name, part[field]]));
  const [name, first] = parts.find(([, part]) => part.refusedAt) ?? [];
  const refusedAt = first?.refusedAt && [name as string, ...first.refusedAt];
  return { given: build("given"), wanted: build("wanted"), ...(refusedAt && { refusedAt }) };
}

class Entity {}

const { value } = fc.letrec<{ value: Case; map: Case }>((tie) => ({
  map: fc
    .uniqueArray(fc.tuple(key, tie("value")), { maxLength: 3, selector: ([name]) => name })
    .map((parts) => combine(parts, false)),
  value: fc.oneof(
    { maxDepth: 4 },
    { arbitrary: kept.map(same), weight: 8 },
    { arbitrary: refused.map((given) => ({ given, refusedAt: [] })), weight: 1 },
    {
      arbitrary: fc
        .array(fc.option(tie("value"), { nil: same(undefined) }), { maxLength: 3 })
        .map((items) => combine([...items.entries()], true)),
      weight: 4,
    },
    { arbitrary: tie("map"), weight: 4 },
    tie("map").map((one) => ({ ...one, given: { toJSON: () => one.given } })),
    tie("map").map((one) => ({
      ...one,
      given: Object.setPrototypeOf(one.given, Entity.prototype),
    })),
  ),
}));

/** Sends the value one way, and returns what arrives. Throws the refusal. */
async function carry(way: string, given: unknown): Promise<unknown[]> {
  const arrived: unknown[] = [];
  const note = ({ input }: HandlerContext) => void arrived.push(input);
  const ways: Record<string, (context: HandlerContext) => Promise<unknown>> = {
    step: async ({ step }) => (await step("a", () => ({ given }))).given,
    message: ({ receive }) => receive("a", { timeoutSeconds: 9 }),
    "child's input": ({ children }) => children("a", [{ work: "note", input: given }]),
    "child's result": async ({ children }) =>
      (await children("a", [{ work: "result" }]))[0]?.result,
  };
  // The wait makes the handler get its value twice: when it is new, and from the journal.
  const twice = async (context: HandlerContext) => {
    const got = await ways[way]?.(context);
    if (way !== "child's input") arrived.push(got);
    await context.step("wait", () => {}, { delaySeconds: 1 });
  };
  const work = { input: note, note, twice, result: () => given };
  const test = createTestScheduler({ now: 0, work });
  const job = way in ways ? { work: "twice" } : { work: way, input: way === "input" ? given : 0 };
  const { id } = await test.enqueue(job as { work: "note" });
  if (way === "message") await test.send(id, "a", given);
  const { message, result, resultError } = await test.waitFor(id);
  if (message ?? resultError) throw new Error(message ?? resultError);
  return way === "result" ? [result] : arrived;
}

it.each(["input", "result", "message", "child's input", "child's result"])(
  "as a %s, a value comes back equal or is refused with its path",
  (way) =>
    fc.assert(
      fc.property(value, async ({ given, wanted, refusedAt }) => {
        if (refusedAt === undefined) {
          const arrived = await carry(way, given);
          expect(arrived.length).toBeGreaterThan(0);
          for (const one of arrived) expect(comparable(one)).toStrictEqual(comparable(wanted));
        } else {
          const path = way.endsWith("input")
            ? `/${["input", ...refusedAt].join("/")}:`
            : refusedAt.join(".") || "it";
          await expect(carry(way, given)).rejects.toThrow(`${path} is not JSON`);
        }
      }),
    ),
);

/** Temporal's values have no own fields, so they are compared by their getters. */
function comparable(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(comparable);
  if (typeof value !== "object" || value === null) return value;
  const prototype = Object.getPrototypeOf(value);
  const read = (name: string) => [name, comparable(Reflect.get(value, name))];
  if (prototype === Object.prototype) return Object.fromEntries(Object.keys(value).map(read));
  if (!prototype[Symbol.toStringTag]?.startsWith("Temporal.")) return value;
  const members = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  return [
    prototype[Symbol.toStringTag],
    ...members.flatMap(([name, { get }]) => (get ? read(name) : [])),
  ];
}

it("a step keeps each value that a call accepts", () =>
  fc.assert(
    fc.property(fc.oneof(value, fc.constantFrom(...INVALID).map(same)), async (one) => {
      fc.pre(one.refusedAt === undefined);
      const arrived = await carry("step", one.given);
      expect(arrived.map(comparable)).toStrictEqual([one.wanted, one.wanted].map(comparable));
    }),
  ));
