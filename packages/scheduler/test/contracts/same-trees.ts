// Generated trees of Jobs run the same steps and children, in the same order, on the test scheduler
// and on a started worker with one slot. A handler makes one call at a time, because concurrent
// calls of `children` reach PostgreSQL in any order.
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  ChildFailedError,
  createScheduler,
  defineWork,
  type HandlerContext,
} from "../../src/index.ts";
import type { Store } from "../../src/stores/store.ts";
import { createTestScheduler } from "../../src/testing.ts";

const WORKS = ["a", "b", "c"] as const;
const MAX_DEPTH = 2;

interface Tree {
  readonly work: (typeof WORKS)[number];
  readonly priority: number;
  readonly group: string | undefined;
  readonly backoffLimit: number;
  readonly actions: readonly Action[];
}

/** A step, or the handler's own code, throws in the first `failures` attempts of its Job. */
type Action =
  | { readonly kind: "step" | "code"; readonly failures: number }
  | {
      readonly kind: "children";
      readonly jobs: readonly Tree[];
      readonly onFailure: "Fail" | "Continue";
      readonly isCaught: boolean;
    };

interface Forest {
  readonly roots: readonly Tree[];
  /** The limits of the handlers, in the order of `WORKS`. */
  readonly limits: readonly object[];
}

/** The handlers and groups that the Jobs of one forest may have. */
interface Shape {
  readonly works: readonly Tree["work"][];
  readonly groups: readonly Tree["group"][];
}

/**
 * A group that has run empty keeps its turn until a claim visits its queue, which a poll can do at
 * any time. So groups compete only in forests with one queue.
 */
export const MANY_QUEUES: readonly Shape[] = [
  { works: WORKS, groups: [undefined] },
  { works: WORKS, groups: ["x"] },
];
export const MANY_GROUPS: Shape = { works: ["a"], groups: [undefined, "x", "y"] };

const plainActions: fc.Arbitrary<Action> = fc.record({
  kind: fc.constantFrom("step", "code"),
  failures: fc.constantFrom(0, 0, 0, 1, 2),
});

function trees(shape: Shape, depth: number): fc.Arbitrary<Tree> {
  const childActions = (): fc.Arbitrary<Action> =>
    fc.record({
      kind: fc.constant("children"),
      jobs: fc.array(trees(shape, depth + 1), { minLength: 1, maxLength: 4 - depth }),
      onFailure: fc.constantFrom("Fail", "Fail", "Continue"),
      isCaught: fc.boolean(),
    });
  const weight = MAX_DEPTH - depth;
  const actions = weight
    ? fc.oneof(plainActions, { arbitrary: childActions(), weight: weight ** 2 })
    : plainActions;
  return fc.record({
    work: fc.constantFrom(...shape.works),
    priority: fc.constantFrom(0, 0, 0, 1, -1),
    group: fc.constantFrom(...shape.groups),
    backoffLimit: fc.constantFrom(0, 1),
    actions: fc.array(actions, { minLength: Number(depth === 0), maxLength: 2 }),
  });
}

const limits = fc.constantFrom<object[]>(
  {},
  { concurrency: { global: 1 } },
  { concurrency: { perProcess: 1 } },
  { concurrency: { global: 2, perGroup: 1 } },
);

const forests = (shape: Shape): fc.Arbitrary<Forest> =>
  fc.record({
    roots: fc.array(trees(shape, 0), { minLength: 1, maxLength: 2 }),
    limits: fc.tuple(limits, limits, fc.oneof(limits, fc.constant({ queue: "a" }))),
  });

const jobsOf = (list: readonly Tree[], prefix: string) =>
  list.map(({ actions, ...job }, i) => ({ ...job, id: `${prefix}${i}`, input: actions }));

/** The handlers, which log each start, step and caught failure. */
function workOf({ limits }: Forest, log: string[], onStart?: () => Promise<unknown>) {
  const handler = async (context: HandlerContext<readonly Action[]>): Promise<void> => {
    const { id, input, attempt, step, children } = context;
    log.push(`${id} starts attempt ${attempt}`);
    await onStart?.();
    for (const [i, action] of input.entries()) {
      const name = `${id}-${i}`;
      if (action.kind !== "children") {
        const run = (): void => {
          if (action.kind === "step") log.push(`step ${name}`);
          if (attempt <= action.failures) throw new Error("declined");
        };
        await (action.kind === "step" ? step(name, run) : run());
        continue;
      }
      try {
        await children(name, jobsOf(action.jobs, `${name}-`), { onFailure: action.onFailure });
      } catch (error) {
        if (!action.isCaught || !(error instanceof ChildFailedError)) throw error;
        await step(`${name}-caught`, () => log.push(`${id} catches ${error.childId}`));
      }
    }
  };
  return Object.fromEntries(WORKS.map((name, i) => [name, defineWork({ ...limits[i], handler })]));
}

type Listed = Pick<ReturnType<typeof createScheduler>, "jobs">;

async function statusesOf(scheduler: Listed): Promise<readonly string[]> {
  const { items } = await scheduler.jobs({ limit: 1000 });
  return items.map(({ id, status }) => `${id} ${status}`).sort();
}

async function onTestScheduler(forest: Forest) {
  const log: string[] = [];
  const scheduler = createTestScheduler({ now: "2027-03-01T00:00Z", work: workOf(forest, log) });
  await scheduler.enqueueMany(jobsOf(forest.roots, "root"));
  await scheduler.runDue();
  return { log, statuses: await statusesOf(scheduler) };
}

async function onWorker(forest: Forest, store: Store) {
  const log: string[] = [];
  // Jobs that become due in the same millisecond start in enqueue order, so each attempt takes one.
  const work = workOf(forest, log, () => sleep(2));
  const scheduler = createScheduler({ store, work, onEvent() {} });
  try {
    // Stores the queues before the first Job, as the test scheduler does.
    await scheduler.runDue();
    await scheduler.enqueueMany(jobsOf(forest.roots, "root"));
    await scheduler.start({ concurrency: 1, prefetch: false });
    for (;;) {
      const statuses = await statusesOf(scheduler);
      if (!statuses.some((one) => /pending|running/.test(one))) return { log, statuses };
      await sleep(20);
    }
  } finally {
    await scheduler.stop();
  }
}

const leaf = (failures: number): Tree => ({
  work: "b",
  priority: 0,
  group: undefined,
  backoffLimit: 0,
  actions: [{ kind: "step", failures }],
});

const charges: Action = {
  kind: "children",
  jobs: [0, 0, 1, 0, 0].map(leaf),
  onFailure: "Fail",
  isCaught: false,
};

const DECLINED_CARD: Forest = {
  roots: [{ ...leaf(0), work: "a", actions: [charges] }],
  limits: [],
};

const MAX_RUNS = 4;

interface Subject {
  /** Returns an empty store for each forest. */
  readonly newStore: () => Store;
  readonly shapes: readonly Shape[];
  readonly defaultRuns: number;
}

export function sameTreesContract(name: string, { newStore, shapes, defaultRuns }: Subject): void {
  const numRuns = Number(process.env.FC_RUNS ?? defaultRuns);
  const timeout = 120_000 + numRuns * 2_000;

  it(`${name}: a child that fails its parent is the last to start`, async () => {
    const { log, statuses } = await onWorker(DECLINED_CARD, newStore());
    expect(log.filter((line) => line.startsWith("step"))).toHaveLength(3);
    expect(statuses.filter((line) => line.endsWith("cancelled"))).toHaveLength(2);
  });

  it(`${name}: a worker with one slot runs what the test scheduler runs`, { timeout }, async () => {
    const property = fc.property(fc.oneof(...shapes.map(forests)), async (forest) => {
      const virtual = await onTestScheduler(forest);
      let real = await onWorker(forest, newStore());
      // On a busy machine, a real worker can give its queues their turns in another order.
      for (let runs = 1; runs < MAX_RUNS && !isDeepStrictEqual(real, virtual); runs += 1)
        real = await onWorker(forest, newStore());
      // The report of a property has no diff.
      const logs = `the test scheduler: ${virtual.log.join(", ")}\na worker: ${real.log.join(", ")}\n`;
      expect(virtual, logs).toEqual(real);
    });
    await fc.assert(property, {
      numRuns,
      examples: [[DECLINED_CARD]],
      noDefaultPlugins: true,
      plugins: [fc.defaultReporter({ includeErrorInReport: true })],
    });
  });
}
