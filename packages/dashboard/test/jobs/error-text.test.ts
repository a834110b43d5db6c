import { expect, it } from "vitest";
import { parseError } from "../../src/jobs/error-text.ts";

it("separates the message, the stack frames and each cause", () => {
  const lines = [
    "Error: charge failed",
    "  code: E_CHARGE",
    "    at charge (file:///app/pay.js:4:9)",
    "    at file:///app/main.js:1:1",
    "  errors[0]: Error: first card",
    "  Caused by: Error: expired",
    "Caused by: Error: timeout",
    "  code: ETIMEDOUT",
    "Caused by: no route",
  ];
  expect(parseError(lines.join("\n"))).toEqual({
    message: [lines[0], lines[1], lines[4], lines[5]].join("\n"),
    frames: ["at charge (file:///app/pay.js:4:9)", "at file:///app/main.js:1:1"],
    causes: ["Error: timeout\n  code: ETIMEDOUT", "no route"],
  });
});

it.each(["", "Error: invalid order\n  at least one item is required"])("keeps %j whole", (text) => {
  expect(parseError(text)).toEqual({ message: text, causes: [], frames: [] });
});

it("leaves out terminal codes, also those around a stack frame", () => {
  const text = "Error: \x1b[32mOK\x1b[0m\n10%\r100%\n\x1b[90m    at run (a.js:1:1)\x1b[39m";
  const frames = ["at run (a.js:1:1)"];
  expect(parseError(text)).toEqual({ message: "Error: OK\n100%", causes: [], frames });
});
