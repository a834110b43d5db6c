import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { createJob, type JobPolicy, nextRetry } from "../src/index.ts";

const list = (delaysSeconds: unknown) => ({ kind: "List", delaysSeconds });
const create = (policy: object) =>
  createJob({ name: "a", ...policy } as JobPolicy, { jobId: "a", now: 0 });

/** The delay before each retry that the policy allows. */
function delaysOf(policy: object): readonly number[] {
  const delays: number[] = [];
  for (;;) {
    const next = nextRetry(policy, { failures: delays.length + 1, now: 0 });
    if (!next.retry) return delays;
    delays.push(next.delaySeconds);
  }
}

describe("a list of delays (J4, J6)", () => {
  it.each([
    [[5, 300, 1800], undefined, [5, 300, 1800]],
    [[5], undefined, [5, 5, 5]],
    [[0, 0.5, 86_400], 4, [0, 0.5, 86_400, 86_400]],
    [[9, 7, 5, 3], 2, [9, 7]],
    [[9, 7, 5, 3], 0, []],
  ])("%j with the limit %s waits %j", (delays, backoffLimit, expected) => {
    expect(delaysOf({ backoff: list(delays), backoffLimit })).toEqual(expected);
  });

  it("of any length allows exactly backoffLimit retries, and repeats its last delay", async () => {
    const lists = fc.array(fc.nat(100_000), { minLength: 1, maxLength: 100, size: "max" });
    await fc.assert(
      fc.property(lists, fc.nat(120), (delays, backoffLimit) => {
        const padded = [...delays, ...Array(backoffLimit).fill(delays.at(-1))];
        const policy = { backoff: list(delays), backoffLimit };
        expect(delaysOf(policy)).toEqual(padded.slice(0, backoffLimit));
        expect(create(policy).state.job.spec.backoffLimit).toBe(backoffLimit);
      }),
    );
  });

  it.each([
    [[1, 2, 3, 4], /4 delays, but only 3 retries.*add backoffLimit: 4/s],
    [[], /delaysSeconds.*must not be empty/],
    [Array(101).fill(1), /at most 100 delays, found 101.*the last delay repeats/s],
    [[1, -1], /delaysSeconds.1.*from 0 to 1000000000, found -1/],
    [[Number.NaN], /delaysSeconds.0/],
    [[1e9 + 1], /delaysSeconds.0/],
    [["5"], /delaysSeconds.0/],
    [5, /delaysSeconds.*must be a list/],
    [undefined, /delaysSeconds is missing/],
  ])("that is invalid is refused: case %#", (delays, message) => {
    expect(() => create({ backoff: list(delays) })).toThrow(message);
    expect(() => delaysOf({ backoff: list(delays) })).toThrow(message);
  });
});
