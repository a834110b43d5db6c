import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import { maskFactory } from "../../src/inspect/mask.ts";

describe.each([0, 100])("beside %i other secrets", (count) => {
  const others = Array.from({ length: count }, (_, i) => `other-${i}`);
  const mask = maskFactory(["token"])([{ token: ["s3cr3t-value", "a b&c", "pin", ...others] }]);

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
    const mask = maskFactory(["password"])([{ password }]);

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
