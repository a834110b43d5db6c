import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { HandlerContext } from "@mesh/scheduler";
import { peerLoader } from "../../base/peers.ts";
import * as bullmq from "../../libraries/bullmq.ts";
import * as graphile from "../../libraries/graphile-worker.ts";
import * as mesh from "../../libraries/mesh.ts";
import * as pgBoss from "../../libraries/pg-boss.ts";
import { list } from "../../libraries/trial.ts";
import type { Topic } from "./feature.ts";

const handler = (): void => {};
const bulkCall = (): Promise<void> => sleep(20);
const inGroups = (index: number) => ({ group: `g${index % 20}` });

export const backlogs: Topic = {
  name: "backlogs",
  heading: "## Backlogs",
  note: "The unit is one of N empty Jobs, from one bulk enqueue until a running worker has stored the last success.",
  features: [
    {
      name: "plain",
      unit: "no option",
      size: 200,
      mesh: (t) => mesh.drain(t, handler),
      bullmq: (t) => bullmq.drain(t, handler),
      graphile: (t) => graphile.drain(t),
    },
    {
      name: "payloads",
      unit: "an input and a result of 10 kB",
      size: 50,
      mesh: (t) =>
        mesh.drain(
          t,
          ({ input }: HandlerContext) => input,
          () => ({ input: text() }),
        ),
      async bullmq(t) {
        const { queue, succeeded } = await bullmq.start(t, ({ data }) => data);
        const jobs = list(t.size, () => ({ name: "w", data: text() }));
        await t.time(() => Promise.all([queue.addBulk(jobs), succeeded.reached(t.size)]));
      },
    },
    {
      name: "progress",
      unit: "one `progress` and one `log`",
      size: 100,
      async mesh(t) {
        const w = ({ progress, log }: HandlerContext) => {
          progress({ done: 1 });
          log("done");
        };
        const scheduler = await mesh.drain(t, w, (i) => ({ id: `j${i}` }));
        assert.deepEqual((await scheduler.job("j0"))?.progress, { done: 1 });
      },
      bullmq: (t) =>
        bullmq.drain(t, (job) => Promise.all([job.updateProgress({ done: 1 }), job.log("done")])),
    },
    {
      name: "priorities",
      unit: "10 priorities",
      size: 200,
      mesh: (t) => mesh.drain(t, handler, (i) => ({ priority: i % 10 })),
      bullmq: (t) => bullmq.drain(t, handler, (i) => ({ priority: 1 + (i % 10) })),
      graphile: (t) => graphile.drain(t, (i) => ({ priority: i % 10 })),
    },
    {
      name: "delays",
      unit: "a delay of 10 ms",
      size: 200,
      mesh: (t) => mesh.drain(t, handler, () => ({ delaySeconds: 0.01 })),
      bullmq: (t) => bullmq.drain(t, handler, () => ({ delay: 10 })),
    },
    {
      name: "deadlines",
      unit: "both deadlines",
      size: 200,
      mesh: (t) =>
        mesh.drain(t, handler, () => ({ attemptDeadlineSeconds: 60, activeDeadlineSeconds: 600 })),
    },
    {
      name: "unique-backlog",
      unit: "a `unique` key each",
      size: 200,
      mesh: (t) => mesh.drain(t, handler, (i) => ({ unique: `k${i}` })),
      bullmq: (t) => bullmq.drain(t, handler, (i) => ({ deduplication: { id: `k${i}` } })),
    },
    {
      name: "debounce-backlog",
      unit: "a `debounce` key each, for 10 ms",
      size: 100,
      mesh: (t) => mesh.drain(t, handler, (i) => ({ debounce: { key: `k${i}`, seconds: 0.01 } })),
      bullmq: (t) => bullmq.drain(t, handler, (i) => bullmq.debounced(`k${i}`, 10)),
    },
    {
      name: "groups",
      unit: "a group each",
      size: 100,
      mesh: (t) => mesh.drain(t, handler, (i) => ({ group: `g${i}` })),
    },
    {
      name: "group-limit",
      unit: "20 groups with a limit of 2 each",
      size: 100,
      mesh: (t) => mesh.drain(t, { handler, concurrency: { perGroup: 2 } }, inGroups),
    },
    {
      name: "ordered",
      unit: "20 ordered groups",
      size: 50,
      mesh: (t) => mesh.drain(t, { handler, ordered: true }, inGroups),
      graphile: (t) =>
        graphile.drain(t, (i) => ({ queueName: inGroups(i).group }), { pollInterval: 20 }),
    },
    {
      name: "global-limit",
      unit: "a global limit of 5",
      size: 100,
      mesh: (t) => mesh.drain(t, { handler, concurrency: { global: 5 } }),
      async bullmq(t) {
        await (await bullmq.open(t, "Queue")).setGlobalConcurrency(5);
        await bullmq.drain(t, handler);
      },
    },
    {
      name: "rate-limit",
      unit: "a rate limit that is not reached",
      size: 200,
      mesh: (t) => mesh.drain(t, { handler, rateLimit: { starts: 10_000, perSeconds: 1 } }),
      bullmq: (t) =>
        bullmq.drain(t, handler, undefined, { limiter: { max: 10_000, duration: 1000 } }),
    },
    {
      name: "retries",
      unit: "the first attempt fails",
      size: 50,
      mesh: (t) =>
        mesh.drain(
          t,
          ({ attempt }: HandlerContext) => attempt > 1 || mesh.fail(),
          () => ({ backoffLimit: 1 }),
        ),
      bullmq: (t) =>
        bullmq.drain(
          t,
          (job) => job.attemptsMade > 0 || mesh.fail(),
          () => ({ attempts: 2 }),
        ),
    },
    {
      name: "snooze",
      unit: "one snooze of 1 ms",
      size: 100,
      mesh: (t) =>
        mesh.drain(
          t,
          ({ snooze, snoozes }: HandlerContext) => snoozes || snooze({ seconds: 0.001 }),
        ),
      bullmq: (t) =>
        bullmq.drain(t, async (job, token) => {
          if (job.attemptsStarted > 1) return;
          await job.moveToDelayed(Date.now() + 1, token);
          throw new (peerLoader(t.peersFolder)("bullmq").DelayedError)();
        }),
    },
    {
      name: "on-failed",
      unit: "a failure, and its `onFailed` hook",
      size: 50,
      mesh: (t) => mesh.drain(t, { handler: mesh.fail, onFailed: handler }),
    },
    {
      name: "hooks",
      unit: "a middleware and `onSucceeded`",
      size: 200,
      mesh: (t) =>
        mesh.drain(t, { handler, onSucceeded: handler, middleware: [(_, next) => next()] }),
    },
    {
      name: "batches",
      unit: "batches of 100, whose handler takes 20 ms",
      size: 1000,
      mesh: (t) => mesh.drain(t, { batch: { size: 100, waitSeconds: 1, handler: bulkCall } }),
      pgBoss: (t) => pgBoss.drainBatches(t, 100, bulkCall),
    },
    {
      name: "complete",
      unit: "`complete` in the handler's transaction",
      size: 30,
      stores: ["postgres"],
      async mesh(t) {
        const pool = mesh.poolOf(t);
        const scheduler = await mesh.drain(t, ({ complete }: HandlerContext) =>
          mesh.inTransaction(pool, (transaction) => complete({ transaction })),
        );
        await mesh.expectCount(scheduler, "succeeded", t.size);
      },
    },
  ],
};

/** Returns 10 kB that the database cannot compress away. */
function text(): string {
  return crypto.getRandomValues(new Uint8Array(5000)).toHex();
}
