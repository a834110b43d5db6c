import { expect, it } from "vitest";
import { labelOf, sortedByName } from "../../src/api/schedule-names.ts";

it("sorts schedules by name and key, whatever their ids", () => {
  const rows = [{ name: "Sync", key: "10" }, { name: "Sync", key: "9" }, { name: "backup" }];
  const sorted = sortedByName(rows.map((row, i) => ({ ...row, namespace: "a", id: `${i}` })));
  expect(sorted.map(labelOf)).toEqual(["a/backup", "a/Sync (9)", "a/Sync (10)"]);
});
