import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  containerLabels,
  containerName,
  hostLabels,
  type Owner,
  readLabels,
  writeLabels,
} from "../../src/engine/labels.ts";

const label = fc.stringMatching(/^[a-z0-9]([a-z0-9-]{0,20}[a-z0-9])?$/);
const hash = fc.stringMatching(/^[0-9a-f]{64}$/);
const common = { module: label, container: label, hash };

/** Owners of every kind. */
const owner: fc.Arbitrary<Owner> = fc.oneof(
  fc.record({ kind: fc.constant("service" as const), ...common }),
  fc.record({
    kind: fc.constant("runOnce" as const),
    ...common,
    runId: label,
    attempt: fc.integer({ min: 1, max: 9999 }),
  }),
  fc.record({
    kind: fc.constant("scheduled" as const),
    ...common,
    runId: label,
    schedule: fc.constantFrom("* * * * *", "0 3 * * *", "*/5 1-3 * * 0"),
    occurrenceAt: fc.integer({ min: 0, max: 4e12 }),
  }),
  fc.record({ kind: fc.constant("task" as const), taskId: label }),
);

/** Two owners that differ in a single part at most: in their kind, or in another. */
const pair = fc.tuple(owner, owner, fc.nat()).map(([one, other, pick]): [Owner, Owner] => {
  const parts = Object.entries(other);
  const own = one.kind === other.kind ? parts[pick % parts.length]?.[0] : "kind";
  const shared = Object.entries(one).filter(([part]) => part !== own && part in other);
  return [one, { ...other, ...Object.fromEntries(shared) }];
});

const hasLabels = (labels: object, wanted: object): boolean =>
  Object.entries(wanted).every(([key, value]) => labels[key as keyof object] === value);

describe("labels", () => {
  it("reading what was written gives the owner back, for every kind (A7)", async () => {
    await fc.assert(
      fc.property(label, owner, (host, one) => {
        expect(readLabels(host, writeLabels(host, one))).toEqual(one);
        expect(hasLabels(writeLabels(host, one), hostLabels(host))).toBe(true);
      }),
    );
  });

  it("labels of another kind, module, task or host never match (A7)", async () => {
    await fc.assert(
      fc.property(label, label, pair, (host, other, [one, two]) => {
        fc.pre(host !== other);
        expect(readLabels(other, writeLabels(host, one))).toBeUndefined();
        expect(hasLabels(writeLabels(host, one), hostLabels(other))).toBe(false);
        const same = JSON.stringify(one) === JSON.stringify(two);
        expect(hasLabels(writeLabels(host, one), writeLabels(host, two))).toBe(same);
        expect(containerName(host, one) === containerName(host, two)).toBe(same);
        expect(containerName(host, one)).not.toBe(containerName(other, one));
        if (two.kind === "task") return;
        const wanted = containerLabels(host, two.kind, two);
        const isOfTwo =
          one.kind === two.kind && one.module === two.module && one.container === two.container;
        expect(hasLabels(writeLabels(host, one), wanted)).toBe(isOfTwo);
      }),
    );
  });

  it("labels that somebody else wrote or damaged are nobody's (A7)", async () => {
    await fc.assert(
      fc.property(label, owner, fc.nat(), (host, one, pick) => {
        const labels = Object.entries(writeLabels(host, one));
        const without = labels.filter((_, index) => index !== pick % labels.length);
        expect(readLabels(host, Object.fromEntries(without))).toBeUndefined();
      }),
    );
  });

  it("a container's name is one that engines take", async () => {
    await fc.assert(
      fc.property(label, owner, (host, one) => {
        expect(containerName(host, one)).toMatch(/^[a-zA-Z0-9][a-zA-Z0-9_.-]{1,100}$/);
      }),
    );
  });
});
