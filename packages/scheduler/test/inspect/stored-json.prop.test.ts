import * as fc from "fast-check";
import { expect, it } from "vitest";
import { parseInPieces } from "../../src/jobs/stored-json.ts";
import { runAtOnce } from "../../src/runtime/pacing.ts";

const rows = Array.from({ length: 9_000 }, (_, id) => ({ id, text: `"],{\\${"-".repeat(50)}\\` }));
const LARGE = [rows, '\\"],'.repeat(100_000), Object.fromEntries(rows.entries())];

it("long JSON is parsed in pieces to the same value", () => {
  const name = fc.constantFrom("a", "b", "__proto__", '":{', "\\");
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(fc.nat(LARGE.length - 1), fc.string(), fc.constant(null)),
      fc.array(tie("value"), { maxLength: 3 }),
      fc.dictionary(name, tie("value"), { maxKeys: 3 }),
    ),
  }));
  fc.assert(
    fc.property(value, fc.boolean(), (shape, isSpaced) => {
      const expanded = (_: string, one: unknown): unknown =>
        typeof one === "number" ? `<${one}>` : one;
      const json = JSON.stringify({ shape, last: 0 }, expanded, isSpaced ? 1 : 0).replace(
        /"<(\d)>"/g,
        (_, index) => JSON.stringify(LARGE[index]),
      );
      const parsed = runAtOnce(parseInPieces(json));
      expect(JSON.stringify(parsed) === JSON.stringify(JSON.parse(json))).toBe(true);
    }),
    { numRuns: 15 },
  );
});

it("8 MB can be interrupted many times", () => {
  const json = JSON.stringify({ input: { rows: Array(12).fill(rows).flat() } });
  expect([...parseInPieces(json)].length).toBeGreaterThan(12);
});
