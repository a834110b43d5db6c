import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import type { FlowLimits } from "../../src/index.ts";
import { sumOf } from "../../src/model/collections.ts";
import { flowOf } from "../../src/model/job-state.ts";
import type { JobRecord } from "../../src/model/records.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import type { ModelQueue, ModelWorker } from "../support/claim-model.ts";
import { type ClaimWorld, claimWorld, newQueue, type Outcome } from "../support/claim-world.ts";
import { driverOf, type NewJob, START } from "../support/exchange.ts";
import { databaseOf } from "../support/internal-stores.ts";
import type { StoreAt } from "./flow.ts";

const AMPLE_SLOTS = 1_000;
const POLL_MS = 300;

const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 });
const between = (min: number, max: number) => fc.integer({ min, max });

const limitsArbitrary = fc
  .record({
    global: optional(between(3, 6)),
    perProcess: optional(between(2, 3)),
    perGroup: optional(between(1, 3)),
    ordered: fc.constantFrom(false, false, true),
    rateLimit: optional(
      fc.record({ starts: between(1, 5), perSeconds: between(1, 3), perGroup: fc.boolean() }),
    ),
  })
  .map(({ global, perProcess, perGroup, ...rest }) => ({
    ...rest,
    concurrency: { global, perProcess, perGroup: rest.ordered ? undefined : perGroup },
  }));

const queueArbitrary = fc.record({
  limits: fc.oneof(
    fc.constantFrom<FlowLimits>({}, {}, { ordered: true }, { concurrency: { perGroup: 2 } }),
    limitsArbitrary,
  ),
  handlers: fc.constantFrom(1, 1, 2, 3),
});

const stepArbitrary = fc.record({
  kind: fc.constantFrom(
    ...(["enqueue", "enqueue", "enqueue", "enqueue", "debounce", "debounce"] as const),
    ...(["exchange", "exchange", "exchange", "exchange", "wait", "pause", "resume"] as const),
  ),
  queue: between(0, 2),
  /** Selects the handler of a Job, or the worker of an exchange. */
  actor: between(0, 5),
  group: fc.constantFrom(undefined, undefined, "g0", "g1", "g2"),
  priority: between(-1, 1),
  n: between(0, 5),
  slots: fc.constantFrom(1, 2, 3, 5, 8, AMPLE_SLOTS, AMPLE_SLOTS),
  ahead: fc.constantFrom(0, 0, 0, 2, 5, AMPLE_SLOTS),
  outcomes: fc.array(
    fc.constantFrom<Outcome>("kept", "stopped", "stopped", "failed", "released", "started"),
    { maxLength: 5 },
  ),
});

/** Hundreds of Jobs in the first queue, each with its own priority. */
const crowdArbitrary = fc.record({
  beforeStep: between(0, 10),
  size: between(100, 320),
  shape: fc.constantFrom("ungrouped", "groups", "delayed heads", "one handler", "debounced"),
});

const caseArbitrary = fc.record({
  queues: fc.array(queueArbitrary, { minLength: 1, maxLength: 3 }),
  crowd: fc.oneof({ weight: 5, arbitrary: fc.constant(undefined) }, crowdArbitrary),
  /** Debounce keys keep a queue from being prefetched. */
  hasDebounce: fc.boolean(),
  /** The Jobs of so many steps have no group, priority or key, and so can take the fast path. */
  plainSteps: fc.constantFrom(0, 0, 15, Infinity),
  steps: fc.array(stepArbitrary, { minLength: 20, maxLength: 40 }),
});

/** A shared queue in which one worker has a backlog, and another worker gets one Job. */
const contestArbitrary = fc.record({
  limits: fc.oneof(
    between(1, 4).map((global): FlowLimits => ({ concurrency: { global } })),
    between(1, 3).map((perGroup) => ({ concurrency: { perGroup } })),
    fc.record({
      rateLimit: fc.record({
        starts: between(2, 4),
        perSeconds: fc.constant(1),
        perGroup: fc.boolean(),
      }),
    }),
  ),
  /** `Infinity` gives each Job its own group. */
  groups: fc.constantFrom(0, 1, 3, Infinity),
  earlierJobs: between(4, 10),
  priority: between(0, 1),
  slots: between(4, 8),
});

type ValueOf<A> = A extends fc.Arbitrary<infer T> ? T : never;

/** In one turn, the busy worker leaves room for a group's first Job and takes its second. */
const SHARED_TURN: ValueOf<typeof contestArbitrary> = {
  limits: { concurrency: { global: 4 } },
  groups: 3,
  earlierJobs: 9,
  priority: 0,
  slots: 5,
};

/** Two queues without limits, whose claims take the fast path first and all steps later. */
const [BOTH_WAYS] = (await fc.sample(
  fc.record({
    queues: fc.constant(Array(2).fill({ limits: {}, handlers: 1 })),
    crowd: fc.constant(undefined),
    hasDebounce: fc.constant(false),
    plainSteps: fc.constant(60),
    steps: fc.array(stepArbitrary, { minLength: 100, maxLength: 100 }),
  }),
  { seed: 1, numRuns: 1 },
)) as [ValueOf<typeof caseArbitrary>];

/** The exchange of a store, checked against the pure functions of `@mesh/concurrency`. */
export function exchangeLaws(name: string, storeAt: StoreAt, numRuns: number): void {
  async function openStore() {
    const clock = { now: START };
    const store = storeAt(() => clock.now);
    await store.open();
    onTestFinished(() => store.close());
    return { store, clock };
  }

  it(`on ${name} exchanges pick what the limits allow, in order, then write nothing`, async () => {
    const { store, clock } = await openStore();
    const picks = { plain: 0, other: 0 };
    await fc.assert(
      fc.property(caseArbitrary, async ({ crowd, hasDebounce, steps, ...given }) => {
        const queues = given.queues.map(({ limits, handlers }) => newQueue(limits, handlers));
        const first = at(queues, 0);
        const workers = workersOf(queues);
        const world = await claimWorld(store, clock, queues);
        try {
          for (const [i, step] of steps.entries()) {
            if (i === crowd?.beforeStep) await addCrowd(world, first, at(workers, 0), crowd);
            const isPlain = i < given.plainSteps;
            if (step.kind === "debounce" && (isPlain || !hasDebounce)) continue;
            const taken = isPlain ? { ...step, group: undefined, priority: 0 } : step;
            await apply(world, at(queues, step.queue), at(workers, step.actor), taken, clock.now);
          }
          await checkIdle(store, world, first, workers);
        } finally {
          picks.plain += world.picks.plain;
          picks.other += world.picks.other;
          await world.close();
        }
      }),
      { numRuns, examples: [[BOTH_WAYS]] },
    );
    expect(Math.min(picks.plain, picks.other), "picks of the rarer way").toBeGreaterThan(3);
  });

  it(`on ${name} a busy worker overtakes another's Job by at most two exchanges`, async () => {
    const { store, clock } = await openStore();
    await fc.assert(
      fc.property(contestArbitrary, async (contest) => {
        const { limits, groups, earlierJobs, priority, slots } = contest;
        const queue = newQueue(limits, 2);
        const world = await claimWorld(store, clock, [queue]);
        onTestFinished(world.close);
        const busy = await listWorker(store, at(queue.works, 0), slots);
        const other = await listWorker(store, at(queue.works, 1), slots);
        let serial = 0;
        const enqueue = ({ works }: ModelWorker, length: number, priority = 0) =>
          world.enqueue(
            queue,
            Array.from({ length }, () => ({
              work: at(works, 0),
              group: groups > 0 ? `g${serial++ % groups}` : undefined,
              priority,
            })),
          );
        await enqueue(busy, earlierJobs);
        await world.exchange(busy, { slots });
        await enqueue(other, 1, priority);
        await enqueue(busy, 40);
        const turnsAhead = Math.min(groups, earlierJobs);
        let startsLeft = (priority > 0 ? 0 : earlierJobs) + turnsAhead + 2 * slots;
        for (let round = 0; round < 100; round += 1) {
          await world.wait(200);
          const { records } = await world.exchange(busy, { slots, outcomes: ["stopped"] });
          startsLeft -= records.length;
          expect(startsLeft, "Jobs that may still start first").toBeGreaterThanOrEqual(0);
          if ((await world.exchange(other, { slots })).records.length > 0) return;
        }
        expect.fail("the Job of the other worker does not start");
      }),
      { numRuns: 1 + Math.ceil(numRuns / 4), examples: [[SHARED_TURN]] },
    );
  });

  it(`on ${name} an expired reservation does not wait for a live one in its group`, async () => {
    const { store, clock } = await openStore();
    const queue = newQueue({}, 1);
    const world = await claimWorld(store, clock, [queue]);
    onTestFinished(world.close);
    for (const priority of [0, 1]) {
      await world.enqueue(queue, [{ work: queue.name, group: "g", priority }]);
      await world.fill({ id: "dead", works: queue.works }, { slots: 1, ahead: 1 });
      await world.fill({ id: "idle", works: queue.works }, { slots: 5 });
      await world.wait(600);
    }
    // This fails if a Job could start beside the free slots.
    await world.fill({ id: "idle", works: queue.works }, { slots: 5 });
  });

  // A turn that finds no Job to start gives its share to the others, so here every group has Jobs.
  // None ends: on PostgreSQL an end adds a turn, and a group's adjacent turns are served together.
  it(`on ${name} no queue or group with a backlog gets more than one turn ahead`, async () => {
    const store = storeAt(() => START);
    const groupCounts = fc.array(between(1, 4), { minLength: 1, maxLength: 3 });
    const slotCounts = fc.array(between(1, 6), { minLength: 4, maxLength: 4 });
    let serial = 0;
    await fc.assert(
      fc.property(groupCounts, slotCounts, async (sizes, slotsOfExchanges) => {
        const works = sizes.map(() => `q${serial++}`);
        const driver = await driverOf(store, Object.fromEntries(works.map((work) => [work, {}])));
        const groups = works.flatMap((work, i) =>
          Array.from({ length: sizes[i] as number }, (_, n) => ({
            work,
            group: `g${n}`,
            priority: n,
          })),
        );
        const perGroup = sumOf(slotsOfExchanges, (slots) => slots);
        await driver.enqueue(groups.length * perGroup, (i) => groups[i % groups.length] as NewJob);
        const served: JobRecord[] = [];
        for (const slots of slotsOfExchanges) {
          const records = (await driver.exchange(slots, [])).jobs.map(({ record }) => record);
          expect(records).toHaveLength(slots);
          expect(leadOf(records, works.length, ({ work }) => work)).toBeLessThanOrEqual(1);
          served.push(...records);
          for (const [i, work] of works.entries()) {
            const own = served.filter((record) => record.work === work);
            const lead = leadOf(own, sizes[i] as number, (record) => flowOf(record).groupKey);
            expect(lead).toBeLessThanOrEqual(1);
          }
        }
      }),
      { numRuns: Math.ceil(numRuns / 4) },
    );
  });
}

/** How many more Jobs the most served of `count` keys has than the least served. */
function leadOf(
  jobs: readonly JobRecord[],
  count: number,
  keyOf: (job: JobRecord) => string,
): number {
  const sizes = Array.from(Map.groupBy(jobs, keyOf).values(), ({ length }) => length);
  return Math.max(0, ...sizes) - (sizes.length < count ? 0 : Math.min(...sizes));
}

const at = <T>(items: readonly T[], index: number): T => items[index % items.length] as T;

/** One worker has every handler, and two divide those of each shared queue. None is listed. */
function workersOf(queues: readonly ModelQueue[]): readonly ModelWorker[] {
  return [
    { id: "all", works: queues.flatMap(({ works }) => works) },
    { id: "first", works: queues.map(({ works }) => at(works, 0)) },
    { id: "rest", works: queues.flatMap(({ works }) => works.slice(works.length > 1 ? 1 : 0)) },
  ];
}

async function listWorker(
  store: InternalStore,
  work: string,
  concurrency: number,
): Promise<ModelWorker> {
  const worker = { id: `worker-${work}`, works: [work] };
  const times = { startedAt: store.now(), seenAt: store.now(), expiresAt: store.now() + 30_000 };
  await store.flow.saveWorker({ ...worker, ...times, host: "test", pid: 1, concurrency });
  return worker;
}

function apply(
  world: ClaimWorld,
  queue: ModelQueue,
  worker: ModelWorker,
  step: ValueOf<typeof stepArbitrary>,
  now: number,
): Promise<void> {
  const { group, priority, n } = step;
  const job = { work: at(queue.works, step.actor), group, priority };
  switch (step.kind) {
    case "enqueue":
      return world.enqueue(queue, n === 0 ? [{ ...job, delaySeconds: 1 }] : Array(n).fill(job));
    case "debounce": {
      const debounce = { key: n < 4 ? "common" : "rare", seconds: n % 2 };
      return world.enqueue(queue, [{ ...job, debounce }]);
    }
    case "pause":
      return world.pause(queue, group, n === 0 ? undefined : now + n * 300);
    case "resume":
      return world.resume(queue, group);
    case "wait":
      return world.wait(n * 600);
    case "exchange":
      return world.fill(worker, { ...step, dropsCursors: n === 0 });
  }
}

async function addCrowd(
  world: ClaimWorld,
  queue: ModelQueue,
  worker: ModelWorker,
  { size, shape }: ValueOf<typeof crowdArbitrary>,
): Promise<void> {
  const add = (fieldsOf: (index: number) => Partial<NewJob>) =>
    world.enqueue(
      queue,
      Array.from({ length: size }, (_, i) => ({
        work: at(queue.works, shape === "one handler" ? 0 : i),
        group: shape === "ungrouped" ? undefined : `crowd${i}`,
        priority: ((i * 37) % 331) - 165,
        ...fieldsOf(i),
      })),
    );
  if (shape === "delayed heads") await add(() => ({ delaySeconds: 4 }));
  if (shape !== "debounced") return add(() => ({}));
  // Every second Job waits for a key whose running Job is in another group.
  const keyed = (i: number) => ({ debounce: { key: `key${i}`, seconds: 0 } });
  await add(keyed);
  await world.fill(worker, { slots: AMPLE_SLOTS });
  await add((i) => ({ ...keyed(i), group: `${i % 2 ? "other" : "crowd"}${i}` }));
}

/** After all that can start and one more pass, neither a poll nor a repair writes a row. */
async function checkIdle(
  store: InternalStore,
  world: ClaimWorld,
  first: ModelQueue,
  workers: readonly ModelWorker[],
): Promise<void> {
  const poll = async (): Promise<void> => {
    for (const worker of workers.toReversed()) await world.fill(worker, { slots: AMPLE_SLOTS });
  };
  await poll();
  await poll();
  if (!world.hasTimerWithin(POLL_MS)) await world.wait(POLL_MS);
  const before = await writeMarkOf(store, first.name);
  await poll();
  expect(await writeMarkOf(store, first.name), "writes of idle polls").toEqual(before);
  await store.wakeGroups({ work: first.name, groupKey: "" }, 200);
  expect(await writeMarkOf(store, first.name), "writes of a needless repair").toEqual(before);
}

/** A value that changes with every row written for this queue or a later one. */
async function writeMarkOf(store: InternalStore, queue: string): Promise<unknown> {
  const database = databaseOf(store);
  if (database === undefined) return undefined;
  if (!database.isPostgres) return database.exec("select total_changes() as writes", []);
  const marks = ["jobs", "turns", "rate_starts", "handlers"].map(
    (name) => `select '${name}' as name, count(*), sum(xmin::text::bigint) as versions
      from ${database.table(name)} where work >= $1`,
  );
  return database.exec(`${marks.join(" union all ")} order by name`, [queue]);
}
