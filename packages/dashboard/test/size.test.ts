import { gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { script } from "../src/index.ts";

it("the dashboard's script is at most 100 kB gzipped", () => {
  expect(script).toContain("queue/overview");
  expect(gzipSync(script).length).toBeLessThanOrEqual(100_000);
});
