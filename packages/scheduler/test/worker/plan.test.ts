import { expect, it } from "vitest";
import { newPace, recordAttempt } from "../../src/worker/pace.ts";
import { nextPlan, type Situation } from "../../src/worker/plan.ts";
import { newQueues } from "../../src/worker/queues.ts";
import type { WorkerState } from "../../src/worker/state.ts";

it.each([
  ["without limits", false, false, { ahead: 1_000, results: 0 }],
  ["whose groups filled the last claim", true, true, { ahead: 400, results: 0 }],
  ["whose other groups are blocked", true, false, { ahead: 400, results: 100 }],
])(
  "a large claim carries results only if it needs them: a backlog %s",
  (_, isLimited, wasClaimFilled, expected) => {
    const queues = newQueues([{ name: "a" }], {} as WorkerState["clock"], {} as never);
    const report = { state: "backlog", prefetch: "any", isLimited };
    for (const queue of queues.all.values())
      Object.assign(queue, { report, fullClaims: 1, wasClaimFilled });
    const pace = newPace();
    recordAttempt(pace, { queue: "a", spec: "{}" }, 1);
    const worker = {
      runtime: { store: { writers: 4 } },
      queues,
      pace,
      isListed: true,
      prefetches: true,
      concurrency: 1,
      busy: 1,
      running: new Set(),
    };
    const situation = {
      prefetch: { target: () => 1_000, size: () => 0 },
      pending: Array(100).fill({ kind: "end" }),
      inFlight: [],
      mayClaim: true,
      now: 0,
    };
    const plan = nextPlan(worker as unknown as WorkerState, situation as unknown as Situation);
    expect({ ahead: plan?.ahead, results: plan?.writes.length }).toEqual(expected);
  },
);
