import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import { rulesOf, secretsIn } from "../../src/inspect/hidden-fields.ts";
import { type Mask, maskFactory } from "../../src/inspect/mask.ts";
import { excerptIn } from "../../src/inspect/masked-search.ts";
import { runAtOnce } from "../../src/runtime/pacing.ts";

function maskOf(fields: readonly string[], data: unknown): Mask {
  const rules = rulesOf(fields);
  return maskFactory(rules)(runAtOnce(secretsIn(rules, data)));
}

describe.each([0, 100])("beside %i other secrets", (count) => {
  const others = Array.from({ length: count }, (_, i) => `other-${i}`);
  const mask = maskOf(["token"], { token: ["s3cr3t-value", "a b&c", "pin", ...others] }).text;

  it.each([
    ["refused s3cr3t-value twice", "refused [redacted] twice"],
    ["refused s3cr3t…", "refused [redacted]…"],
    ["refused s3cr3…", "refused s3cr3…"],
    ["GET /?q=a%20b%26c", "GET /?q=[redacted]"],
    ["wrong pin", "wrong [redacted]"],
    ["ping failed", "ping failed"],
    ["token=unknown", "token=[redacted]"],
  ])("%j is shown as %j", (text, shown) => {
    expect(mask(text)).toBe(shown);
  });
});

const KEY = `-----BEGIN KEY-----\n${"ZQa1".repeat(16)}\n${"ZQb2".repeat(16)}\n-----END KEY-----\n`;
const inUrl = (part: string) => (secret: string) =>
  String(Object.assign(new URL("https://u@h/"), { [part]: secret }));

describe.each([KEY, 'ZQd1"a\\b', "ZQe'1\"`a\\b\tc", "ZQg1p@ss$w é"])(
  "the secret %j",
  (password) => {
    const mask = maskOf(["password"], { password }).text;

    it.each([
      ["inspect", (secret: string) => inspect(secret)],
      ["inspect, in an object", (secret: string) => inspect({ password: secret })],
      ["JSON", (secret: string) => JSON.stringify(secret)],
      ["encodeURI", encodeURI],
      ["a URL's password", inUrl("password")],
      ["a URL's query", inUrl("search")],
    ])("is masked as spelled by %s", (_, spell) => {
      expect(mask(`bad ${spell(password)}`)).not.toContain("ZQ");
    });
  },
);

describe("a long text", () => {
  const long = "ZQ0123456789".repeat(300);
  const secrets = [
    "ZQknown-value",
    long,
    `postgres://app:${long}@db/shop`,
    "password=ZQ1234",
    `pin: "${"ZQ ".repeat(2_000)}"`,
    "Authorization: Bearer ZQ12345678",
  ];
  const mask = maskOf(["pin"], { token: secrets.slice(0, 2) });

  it.each(secrets.map((secret, index) => [index, secret] as const))(
    "shows no part of a secret that straddles a cut (%i)",
    (_, secret) => {
      for (let length = 150; length < 300; length += 3) {
        const [before, after] = ["-".repeat(length), "and so on ".repeat(500)];
        const text = `${before} ${secret} ${after}${secret} ${after}`;
        const masked = mask.text(text);
        expect(masked).not.toMatch(/Z|Q/);
        expect(masked.replaceAll(after, "").length).toBeLessThan(length + 100);
        expect(masked.split("and so on ")).toHaveLength(1_001);
        expect(runAtOnce(excerptIn(mask, text, ""))).not.toMatch(/Z|Q/);
        expect(runAtOnce(excerptIn(mask, text, "zq"))).toBeUndefined();
      }
    },
  );

  it("is masked only as far as a preview or a first match needs", () => {
    const rows = Array.from({ length: 5_000 }, (_, id) => ({ id, name: `Item ${id}` }));
    for (const value of [rows, JSON.stringify(rows), "some text, ".repeat(20_000)]) {
      let length = 0;
      function* pieces(...given: Parameters<Mask["pieces"]>): Generator<string> {
        for (const piece of mask.pieces(...given)) {
          length += piece.length;
          yield piece;
        }
      }
      for (const search of ["", "e"]) runAtOnce(excerptIn({ pieces }, value, search));
      expect(length).toBeLessThan(12_000);
    }
  });

  it("is searched across its pieces", () => {
    const words = Array.from({ length: 2_000 }, (_, i) => `word ${i}😀`);
    const text = words.join(" ");
    for (const search of words.filter((_, i) => i % 7 === 0))
      expect(runAtOnce(excerptIn(mask, { text }, search))).toContain(search);
  });
});
