import { PassThrough } from "node:stream";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { schedulerOf } from "../support/one-handler.ts";
import { misreadsOf } from "../support/reads-alike.ts";

class Entity {
  get total() {
    return 7;
  }
}

class Rows extends Array {
  get count() {
    return 0;
  }
}

/** Each leaf is made with the objects above it, so that it can refer to one. */
type Make = (above: object[]) => unknown;

const leaf = fc.oneof(
  fc.oneof(fc.string(), fc.integer(), fc.bigInt(), fc.date()).map(
    (value): Make =>
      () =>
        value,
  ),
  fc.constantFrom<Make>(
    () => null,
    () => undefined,
    () => Number.NaN,
    () => Symbol("a"),
    () => new Map([[1, 2]]),
    () => new Set([1]),
    () => new Response("a"),
    () => new PassThrough(),
    () => /(?<digit>\d)/.exec("a1"),
    () => ({ id: 1, [Symbol("or")]: 1 }),
    () => () => 1,
    () => Temporal.Now.instant(),
    (above) => above[0],
    (above) => above.at(-1),
  ),
);
const holder = fc.constantFrom<() => object>(
  () => ({}),
  () => [],
  () => new Entity(),
  () => new Rows(),
);
const { part } = fc.letrec<{ part: Make }>((tie) => ({
  part: fc.oneof(
    { maxDepth: 4 },
    leaf,
    fc
      .tuple(
        holder,
        fc.array(fc.tuple(fc.constantFrom("0", "1", "a", "count"), fc.boolean(), tie("part"))),
      )
      .map(
        ([create, fields]): Make =>
          (above) => {
            const object = create();
            for (const [name, isListed, make] of fields) {
              const [value, enumerable] = [make([...above, object]), isListed || /\d/.test(name)];
              Object.defineProperty(object, name, { value, enumerable, configurable: true });
            }
            return object;
          },
      ),
  ),
}));

it("each field of a step's result reads as the original's, or throws with its path", () =>
  fc.assert(
    fc.property(part, async (make) => {
      const original: { part?: unknown } = {};
      original.part = make([original]);
      const misreads: string[][] = [];
      const { run } = schedulerOf(async ({ step }) => {
        misreads.push(misreadsOf(original, await step("a", () => original)));
        await step("wait", () => {}, { delaySeconds: 1 });
      });
      expect([(await run()).status, misreads]).toEqual(["succeeded", [[], []]]);
    }),
  ));
