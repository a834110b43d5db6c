import * as fc from "fast-check";
import { expect, it } from "vitest";
import { type Chunk, MASK, type SecretMask, secretMask } from "../../src/masking/secret-mask.ts";

// Few letters, so that ordinary text often begins like a secret, and secrets overlap.
const textOf = (minLength: number, maxLength: number) =>
  fc.string({ unit: fc.constantFrom("a", "b", "é", "\n"), minLength, maxLength });
const secret = textOf(6, 20).map((text) => `a${text}b`);

/** Secrets, a text that has them between ordinary parts, and that text in chunks. */
const printed = fc
  .tuple(
    fc.array(secret, { minLength: 1, maxLength: 3 }),
    fc.array(fc.tuple(textOf(0, 12), fc.nat()), { maxLength: 12 }),
    textOf(0, 12),
    fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 }),
  )
  .map(([secrets, parts, end, sizes]) => {
    const text = parts.map(([before, i]) => before + secrets[i % secrets.length]).join("") + end;
    const chunks: Chunk[] = [];
    for (let from = 0; from < text.length;) {
      const to = from + (sizes[chunks.length % sizes.length] as number);
      chunks.push({ number: chunks.length, at: 0, text: text.slice(from, to) });
      from = to;
    }
    return { secrets, mask: secretMask(secrets) as SecretMask, text, chunks };
  });

/** What a reader gets who asks for each chunk before the next exists, with the least context. */
function followed(mask: SecretMask, chunks: readonly Chunk[]): string {
  let [shown, rest] = ["", ""];
  for (const { number } of chunks) {
    let from = number;
    for (let length = 0; from > 0 && length < mask.contextLength; from -= 1) {
      length += chunks[from - 1]?.text.length ?? 0;
    }
    const read = mask.chunks(chunks.slice(from, number + 1));
    shown += read.pieces.at(-1)?.text;
    rest = read.rest;
  }
  return shown + rest;
}

it("a follower gets the masked whole, however the output is split", () => {
  fc.assert(
    fc.property(printed, ({ secrets, mask, text, chunks }) => {
      const shown = followed(mask, chunks);
      expect(shown).toBe(mask.text(text));
      for (const value of secrets) expect(shown).not.toContain(value);
    }),
  );
});

it("output with no more than the beginnings of a secret is unchanged", () => {
  const mask = secretMask(["plum-kettle-77"]) as SecretMask;
  const part = fc.constantFrom("p", "plum-", "plum-kettle-7!", "77", "\n", "\ufffd", "😀");
  fc.assert(
    fc.property(fc.array(part), (texts) => {
      const chunks = texts.map((text, number) => ({ number, at: 0, text }));
      expect(followed(mask, chunks)).toBe(texts.join(""));
    }),
  );
});

it("no part of a secret is shown on either side of a cut", () => {
  const value = "plum-kettle-77";
  const at = fc.integer({ min: 1, max: value.length - 1 });
  fc.assert(
    fc.property(at, at, fc.boolean(), (end, start, isMarked) => {
      const after = { at: 0, text: `${value.slice(start)} two\n` };
      const read = secretMask([value])?.chunks([
        { number: 0, at: 0, text: `one ${value.slice(0, end)}` },
        isMarked ? { ...after, number: 1, cut: 9 } : { ...after, number: 2 },
      ]);
      expect(read?.pieces.map(({ text }) => text)).toEqual(["one ", `${MASK} two\n`]);
    }),
  );
});

it("a message keeps a last word with which a secret begins", () => {
  const mask = secretMask(["postgres://ada:plum@db"]);
  expect(mask?.message("could not pull image postgres")).toBe("could not pull image postgres");
  expect(mask?.message("bad url postgres://ada:plum@db")).toBe("bad url [redacted]");
});
