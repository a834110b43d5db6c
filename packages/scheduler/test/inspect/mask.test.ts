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
