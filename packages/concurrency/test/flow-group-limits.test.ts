import { expect, it } from "vitest";
import {
  decideStarts,
  type FlowLimits,
  type GroupLimits,
  type StartDecision,
} from "../src/index.ts";

const slots = (perGroup: number) => ({ concurrency: { perGroup } });
const rate = (starts: number) => ({ rateLimit: { starts, perSeconds: 60 } });
const limited = (until: number): StartDecision => ({ count: 0, reason: "rateLimit", until });

it.each<[FlowLimits, GroupLimits, StartDecision]>([
  [slots(1), slots(5), { count: 4 }],
  [slots(5), slots(1), { count: 0, reason: "groupLimit" }],
  [{}, slots(3), { count: 2 }],
  [slots(2), rate(9), { count: 1 }],
  [{ concurrency: { global: 4 } }, slots(9), { count: 2 }],
  [{ ordered: true }, slots(9), { count: 0, reason: "ordered" }],
  [{ rateLimit: { starts: 1, perSeconds: 60, perGroup: true } }, rate(4), { count: 3 }],
  [rate(9), rate(1), limited(50)],
  [rate(2), rate(9), limited(20)],
  [rate(2), rate(1), limited(50)],
])("under %j, a group with its own %j gets %j", (limits, ownLimits, expected) => {
  const handler = { running: 2, starts: [{ count: 2, expiresAt: 20 }] };
  const group = { running: 1, starts: [{ count: 1, expiresAt: 50 }], ownLimits };
  expect(decideStarts({ limits, handler, group, now: 0 })).toEqual(expected);
});
