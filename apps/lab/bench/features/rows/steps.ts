import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { HandlerContext } from "@mesh/scheduler";
import * as bullmq from "../../libraries/bullmq.ts";
import * as dbos from "../../libraries/dbos.ts";
import { SLOTS } from "../../libraries/library.ts";
import * as mesh from "../../libraries/mesh.ts";
import { list, repeat, type Trial } from "../../libraries/trial.ts";
import type { Topic } from "./feature.ts";

const TEN_KB = "x".repeat(10_000);

export const steps: Topic = {
  name: "steps",
  heading: "## Steps, children and dependencies",
  note: "A time runs from the enqueue until the last success is stored, or in `stream` until the reader has the end.\nDBOS runs its workflows in the caller's process, without a queue, and keeps a waiting workflow in memory.",
  features: [
    {
      name: "child-loop",
      unit: "a turn of a Job that awaits one child N times",
      size: 20,
      mesh: (t) =>
        loop(t, ({ children }, key) => children("c", [{ work: "leaf" }], { key }), t.size),
      dbos: (t) => dbos.loop(t, (_, child) => child()),
    },
    {
      name: "sleep-loop",
      unit: "one of N steps with a delay of 1 ms and a result of 10 kB",
      size: 20,
      mesh: (t) =>
        loop(t, ({ step }, key) => step("s", () => TEN_KB, { key, delaySeconds: 0.001 })),
      dbos: (t) =>
        dbos.loop(t, async (engine) => {
          await engine.sleep(1);
          await engine.runStep(async () => TEN_KB, { name: "s" });
        }),
    },
    {
      name: "step-loop",
      unit: "one of N steps of a Job",
      size: 40,
      mesh: (t) => loop(t, ({ step }, key) => step("s", () => 1, { key })),
      dbos: (t) => dbos.loop(t, (engine) => engine.runStep(async () => 1, { name: "s" })),
    },
    {
      name: "stream",
      unit: "one of N values from a step to a reader in the same process",
      size: 1_000,
      async mesh(t) {
        const w = ({ step, emit }: HandlerContext) => step("s", () => repeat(t.size, emit));
        const { scheduler } = await mesh.start(t, { w });
        const entries = await t.time(async () =>
          Array.fromAsync(scheduler.watch((await scheduler.enqueue({ work: "w" })).id)),
        );
        const values = entries.flatMap((entry) => (entry.type === "value" ? [entry.value] : []));
        assert.deepEqual(values, list(t.size, Number));
      },
      async dbos(t) {
        const { dbos: engine, workflow } = await dbos.start(t, async (own) => {
          await own.runStep(() => repeat(t.size, (i) => own.writeStream("s", i)), { name: "s" });
          // Otherwise the reader finds the end only at its next poll.
          await own.closeStream("s");
        });
        const values = await t.time(async () => {
          const { workflowID } = await engine.startWorkflow(workflow)();
          return Array.fromAsync(engine.readStream(workflowID, "s"));
        });
        assert.deepEqual(values, list(t.size, Number));
      },
    },
    {
      name: "step-backlog",
      unit: "one of N Jobs with 3 steps",
      size: 40,
      mesh: (t) =>
        mesh.drain(t, ({ step }: HandlerContext) => repeat(3, (i) => step(`s${i}`, () => i))),
      dbos: (t) =>
        dbos.drain(t, (engine) =>
          repeat(3, (i) => engine.runStep(async () => i, { name: `s${i}` })),
        ),
    },
    {
      name: "sleep-backlog",
      unit: "one of N Jobs with a step that is delayed by 20 ms",
      size: 20,
      mesh: (t) =>
        mesh.drain(t, ({ step }: HandlerContext) => step("s", () => 1, { delaySeconds: 0.02 })),
      dbos: (t) =>
        dbos.drain(t, async (engine) => {
          await engine.sleep(20);
          await engine.runStep(async () => 1, { name: "s" });
        }),
    },
    {
      name: "message-backlog",
      unit: "one of N waiting Jobs that each get a message",
      size: 20,
      async mesh(t) {
        const w = async ({ receive }: HandlerContext) =>
          assert.equal(await receive("m", { timeoutSeconds: 600 }), 1);
        const { scheduler, succeeded } = mesh.create(t, { w });
        await mesh.seed(t, scheduler);
        await scheduler.runDue({ concurrency: SLOTS });
        await scheduler.start({ concurrency: SLOTS });
        const sendAll = () => list(t.size, (i) => scheduler.send(`j${i}`, "m", 1));
        await t.time(() => Promise.all([...sendAll(), succeeded.reached(t.size)]));
      },
      async dbos(t) {
        const { dbos: engine, workflow } = await dbos.start(t, ({ recv }) => recv("m", 600));
        const handles = await Promise.all(list(t.size, () => engine.startWorkflow(workflow)()));
        const finish = async (handle: (typeof handles)[number]) => {
          await engine.send(handle.workflowID, 1, "m");
          assert.equal(await handle.getResult(), 1);
        };
        await t.time(() => Promise.all(handles.map(finish)));
      },
    },
    {
      name: "fan-out",
      unit: "one of the N children of a Job",
      size: 200,
      mesh: (t) => families(t, 1, t.size),
      bullmq: (t) => bullmqFamilies(t, 1, t.size),
    },
    {
      name: "parents",
      unit: "one of N Jobs with 3 children",
      size: 20,
      mesh: (t) => families(t, t.size, 3),
      bullmq: (t) => bullmqFamilies(t, t.size, 3),
    },
    {
      name: "fan-in",
      unit: "one of the N Jobs in another's `after`",
      size: 100,
      mesh(t) {
        const parts = list(t.size, (i) => ({ work: "w", id: `j${i}` }));
        return mesh.run(t, { w() {} }, [...parts, { work: "w", after: parts.map(({ id }) => id) }]);
      },
      bullmq: (t) => bullmq.runFlows(t, [{ children: list(t.size, () => ({})) }], t.size + 1),
    },
    {
      name: "dependents",
      unit: "one of N Jobs with the same Job in `after`",
      size: 100,
      mesh: (t) =>
        mesh.drain(
          t,
          () => {},
          (i) => (i === 0 ? { id: "first" } : { after: ["first"] }),
        ),
    },
    {
      name: "cancel-children",
      unit: "one of the N pending children of a cancelled Job",
      size: 100,
      async mesh(t) {
        const jobs = list(t.size, () => ({ work: "w", delaySeconds: 3600 }));
        const parent = ({ children }: HandlerContext) => children("c", jobs);
        const scheduler = await mesh.client(t, { parent, w() {} });
        const { id } = await scheduler.enqueue({ work: "parent" });
        await scheduler.runDue();
        await scheduler.start();
        await t.time(async () => {
          await scheduler.cancel(id);
          while ((await scheduler.counts()).w?.cancelled !== t.size) await sleep(5);
        });
      },
    },
  ],
};

/** Times one Job that takes as many turns as the size says, and has this many children. */
function loop(
  t: Trial,
  turn: (context: HandlerContext, key: string) => Promise<unknown>,
  children = 0,
): Promise<unknown> {
  const w = (context: HandlerContext) => repeat(t.size, (i) => turn(context, String(i)));
  return mesh.run(t, { w, leaf: () => 1 }, [{ work: "w" }], children + 1);
}

/** Times parents that each read the results of `width` children. */
function families(t: Trial, parents: number, width: number): Promise<unknown> {
  const w = async ({ children }: HandlerContext) => {
    const outcomes = await children(
      "c",
      list(width, () => ({ work: "leaf" })),
    );
    assert.equal(outcomes.filter(({ result }) => result === 1).length, width);
  };
  const jobs = list(parents, () => ({ work: "w" }));
  return mesh.run(t, { w, leaf: () => 1 }, jobs, parents * (width + 1));
}

function bullmqFamilies(t: Trial, parents: number, width: number): Promise<void> {
  const trees = list(parents, () => ({ children: list(width, () => ({ name: "leaf" })) }));
  return bullmq.runFlows(t, trees, parents * (width + 1), async (job) => {
    if (job.name === "w") assert.equal(Object.keys(await job.getChildrenValues()).length, width);
    return 1;
  });
}
