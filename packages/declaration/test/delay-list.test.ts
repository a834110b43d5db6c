import { expect, it } from "vitest";
import { parseManifest } from "../src/index.ts";
import { IMAGE } from "./manifests.ts";

function parse(delaysSeconds: unknown, backoffLimit?: number) {
  const backoff = { kind: "List", delaysSeconds };
  const jobTemplate = { image: IMAGE, backoff, backoffLimit };
  return parseManifest({ kind: "CronJob", name: "a", schedule: "0 3 * * *", jobTemplate });
}

it.each([
  [[5, 300, 1800], undefined],
  [[1, 2, 3, 4], 2],
  [Array(100).fill(0.5), 100],
])("a valid list of delays is accepted: case %#", (delays, backoffLimit) => {
  expect(parse(delays, backoffLimit)).toMatchObject({
    jobTemplate: { backoff: { delaysSeconds: delays } },
  });
});

it.each([
  [[1, 2, 3, 4], "backoff.unused-delays", "add backoffLimit: 4"],
  [[], "shape.empty", "write a value"],
  [Array(101).fill(1), "limit.range", "use at most 100 items"],
  [[-1], "limit.range", "use 0 or more"],
  [5, "shape.type", "write a list of seconds"],
  [undefined, "shape.missing", "add delaysSeconds: [5, 300, 1800]"],
])("an invalid list of delays is refused with its fix: case %#", (delays, code, help) => {
  const diagnostics = [expect.objectContaining({ code, help: expect.stringContaining(help) })];
  expect(() => parse(delays)).toThrow(expect.objectContaining({ diagnostics }));
});
