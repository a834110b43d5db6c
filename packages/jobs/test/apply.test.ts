import { expect, it } from "vitest";
import { decideApplication } from "../src/internal.ts";

it.each([
  ["nothing has the name", undefined, "create", "create"],
  ["the same runs", { status: "running", isSame: true }, "unchanged", "unchanged"],
  ["the same has failed", { status: "failed", isSame: true }, "unchanged", "unchanged"],
  ["another waits", { status: "pending", isSame: false }, "active", "active"],
  ["another has ended", { status: "cancelled", isSame: false }, "ended", "replace"],
] as const)("%s", (_, known, applied, replaced) => {
  expect(decideApplication(known, { replace: false })).toBe(applied);
  expect(decideApplication(known, { replace: true })).toBe(replaced);
});
