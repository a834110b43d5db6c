import type { Attention } from "@mesh/views";
import { expect, it } from "vitest";
import { foldAttention } from "../../src/api/folds.ts";

const AT = "2026-12-17T02:00:00.000Z";
const item = (more: Partial<Attention>): Attention => ({
  kind: "failed",
  namespace: "default",
  work: "bill",
  firstAt: AT,
  lastAt: AT,
  count: 1,
  countIsExact: true,
  message: "down",
  ...more,
});
const keyed = (key: string, more: Partial<Attention> = {}): Attention =>
  item({ schedule: key, scheduleName: "invoice", scheduleKey: key, error: "down", ...more });

it.each<[string, Partial<Attention>, number[]]>([
  ["another message with the same error", { message: "down for b" }, [2]],
  ["another error", { error: "declined" }, [1, 1]],
  ["another name", { scheduleName: "digest" }, [1, 1]],
  ["another namespace", { namespace: "shop" }, [1, 1]],
  ["another kind", { kind: "missed" }, [1, 1]],
])("a key with %s", (_, more, sizes) => {
  const folds = foldAttention([keyed("a"), keyed("b", more)]);
  expect(folds.map(({ members }) => members.length)).toEqual(sizes);
});

it("items without a key keep a card each, even if they read alike", () => {
  const folds = foldAttention(["a", "b"].map((node) => item({ kind: "container", node })));
  expect(new Set(folds.map(({ id }) => id)).size).toBe(2);
});

it("the count is a lower bound if the server has left out keys", () => {
  expect(foldAttention([keyed("a", { hasUnlistedKeys: true })])).toMatchObject([
    { countIsExact: false },
  ]);
});
