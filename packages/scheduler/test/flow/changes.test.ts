import { describe, expect, it } from "vitest";
import { decideOwnership } from "../../src/handlers/declarations.ts";
import { flowChangesContract } from "../contracts/flow-changes.ts";
import { lateDefaultsContract } from "../contracts/late-defaults.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

flowChangesContract("SQLite", (now) => sqliteStore(":memory:", { now }));
lateDefaultsContract("SQLite", (now) => sqliteStore(":memory:", { now }));

describe("the handlers that a worker owns", () => {
  const self = { id: "m", startedAt: 50, works: ["a", "b"] };
  const listed = { ...self, seenAt: 90, expiresAt: 200 };
  const later = { id: "a", startedAt: 60, works: ["a"], seenAt: 90, expiresAt: 150 };

  it.each([
    ["all, beside an earlier worker", { startedAt: 40 }, false, "ab"],
    ["those that no later worker has", {}, false, "b"],
    ["all, in a tie with a lower id", { startedAt: 50 }, false, "ab"],
    ["fewer, in a tie with a higher id", { startedAt: 50, id: "z" }, false, "b"],
    ["all, once the later listing has expired", { expiresAt: 100 }, false, "ab"],
    ["all, if the later one died on a wrong clock", { seenAt: 1e6, expiresAt: 2e6 }, false, "ab"],
    ["fewer, beside a later worker that is starting", { seenAt: 60 }, false, "b"],
    ["all at its start, beside one that has yet to declare", { seenAt: 60 }, true, "ab"],
    ["fewer at its start, beside one that has declared", {}, true, "b"],
  ])("are %s", (_, other, isStarting, expected) => {
    const workers = [listed, { ...later, ...other }];
    expect(decideOwnership({ self, workers, isStarting, now: 100 }).owned.join("")).toBe(expected);
  });

  it("are none while its own listing has expired, unless it is starting", () => {
    const facts = { self, workers: [], now: 100 };
    expect(decideOwnership({ ...facts, isStarting: false }).owned).toEqual([]);
    expect(decideOwnership({ ...facts, isStarting: true }).owned).toEqual(["a", "b"]);
  });

  it("can change when a later worker with one of them expires", () => {
    const workers = [listed, later, { ...later, works: ["c"], expiresAt: 120 }];
    expect(decideOwnership({ self, workers, isStarting: false, now: 100 }).until).toBe(150);
  });
});
