import { expect, it } from "vitest";
import { describePause } from "../src/index.ts";

const year = (at: number) => String(new Date(at).getUTCFullYear());

it.each([
  [{ until: "+275760-09-13T00:00:00.000Z" }, "until resumed"],
  [{ until: "2100-01-01T00:00:00Z" }, "until 2100"],
  [{ until: "2030-01-01T00:00:00Z", reason: "upgrade" }, "until 2030: upgrade"],
  [{ until: "2030-01-01T00:00:00Z", because: "upgrade" }, "until 2030: upgrade"],
])("%j is %s", (pause, text) => {
  expect(describePause(pause, year)).toBe(text);
});
