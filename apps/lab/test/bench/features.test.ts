import { expect, it } from "vitest";
import { FEATURES, SECTIONS } from "../../bench/features/catalog.ts";
import type { Feature, System } from "../../bench/features/feature.ts";
import { type Outcome, renderSection } from "../../bench/report/features.ts";

const measure = async (): Promise<void> => {};
const feature: Feature = {
  name: "send",
  unit: "a message",
  size: 5,
  mesh: measure,
  bullmq: measure,
  pgBoss: measure,
  dbos: measure,
};

function runs(...times: number[]): Outcome {
  return times.map((ms) => ({ ms, roundTrips: 4, kilobytes: 0 }));
}

it("each row and section of the benchmark has a name of its own, and each yardstick is a row", () => {
  const names = [...SECTIONS, ...FEATURES].map(({ name }) => name);
  expect(new Set(names).size).toBe(names.length);
  expect(names).toEqual(expect.arrayContaining(FEATURES.flatMap((row) => row.yardstick ?? [])));
});

it("a row compares the median with the fastest peer that finished, and reports a timeout", () => {
  const outcomes: Partial<Record<System, Outcome>> = {
    postgres: runs(9, 3, 1),
    sqlite: "timed out",
    bullmq: "failed",
    pgBoss: runs(6),
    dbos: runs(2),
  };
  const text = renderSection(
    { name: "waits", heading: "## Waits", note: "", features: [feature] },
    (_, system, factor) => (system === "postgres" && factor === 10 ? runs(1) : outcomes[system]),
    ({ size }, factor) => size * factor,
  );
  expect(text.split("\n").slice(-3)).toEqual([
    "| feature | N | PostgreSQL | round trips | SQLite | fastest peer | ratio |",
    "| --- | --- | --- | --- | --- | --- | --- |",
    "| `send`: a message | 5 | 3 → 1 | 4 → 4 | timed out → timed out | DBOS: 2 → 2; 4 → 4 | 1.5 → 0.5 |",
  ]);
});
