import { compareQueued, decideStarts, type FlowUsage } from "@mesh/concurrency";
import fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type FlowLimits, type Store } from "../../src/index.ts";
import { endOf, prepareEvent } from "../../src/jobs/transitions.ts";
import { groupBy, sumOf } from "../../src/model/collections.ts";
import { flowOf } from "../../src/model/job-state.ts";
import type { JobRecord, JobWrite } from "../../src/model/records.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { QueueStore } from "../../src/stores/exchange.ts";
import { declare, driverOf, type NewJob, START } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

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

const stepArbitrary = fc.record({
  kind: fc.constantFrom(
    ...(["enqueue", "enqueue", "enqueue", "enqueue", "debounce", "pause", "resume"] as const),
    ...(["exchange", "exchange", "exchange", "wait"] as const),
  ),
  queue: between(0, 2),
  group: fc.constantFrom(undefined, undefined, "g", "h", "i"),
  priority: between(-1, 1),
  n: between(0, 5),
  slots: fc.constantFrom(1, 2, 3, 5, 8, 1_000, 1_000),
  /** The outcome of each running Job in an exchange. */
  ends: fc.array(fc.constantFrom("runs", "stopped", "stopped", "failed"), { maxLength: 8 }),
});

type Step = typeof stepArbitrary extends fc.Arbitrary<infer T> ? T : never;

/** The exchange of a store, checked against the pure functions of `@mesh/concurrency`. */
export function exchangeLaws(name: string, storeAt: StoreAt, numRuns: number): void {
  it(`on ${name} an exchange picks the Jobs that the limits allow, in order`, async () => {
    const clock = { now: START };
    const store = storeAt(() => clock.now);
    await store.open();
    onTestFinished(() => store.close());
    let serial = 0;
    const queues = fc.array(fc.oneof(fc.constant({}), limitsArbitrary, limitsArbitrary), {
      minLength: 1,
      maxLength: 3,
    });
    const steps = fc.array(stepArbitrary, { minLength: 20, maxLength: 40 });
    await fc.assert(
      fc.asyncProperty(queues, steps, async (limits, commands) => {
        const named = limits.map((own) => [`q${serial++}`, own] as const);
        const world = await model(store, new Map(named));
        try {
          for (const step of commands) {
            if (step.kind === "wait") clock.now += step.n * 400;
            else await world[step.kind](step);
          }
        } finally {
          await world.close();
        }
      }),
      { numRuns },
    );
  });

  // A turn that finds no Job to start gives its share to the others, so here every group has Jobs.
  // None ends: on PostgreSQL an end adds a turn, and a group's adjacent turns are served together.
  it(`on ${name} no queue or group with a backlog gets more than one turn ahead`, async () => {
    const store = storeAt(() => START);
    const groupCounts = fc.array(between(1, 4), { minLength: 1, maxLength: 3 });
    const slotCounts = fc.array(between(1, 6), { minLength: 4, maxLength: 4 });
    let serial = 0;
    await fc.assert(
      fc.asyncProperty(groupCounts, slotCounts, async (sizes, slotsOfExchanges) => {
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
  const sizes = Array.from(groupBy(jobs, keyOf).values(), ({ length }) => length);
  return Math.max(0, ...sizes) - (sizes.length < count ? 0 : Math.min(...sizes));
}

/** An unfinished Job. */
interface Job {
  readonly work: string;
  readonly group: string | undefined;
  readonly seq: number;
  record: JobRecord;
}

/** What the pure functions allow in a queue: how many Jobs, and each group's in start order. */
interface Allowed {
  readonly work: string;
  readonly count: number;
  readonly groups: readonly (readonly string[])[];
}

async function model(store: Store, queues: ReadonlyMap<string, FlowLimits>) {
  const works = [...queues.keys()];
  const runtime = runtimeOf({ store, onEvent() {} });
  const scheduler = createScheduler({ store, onEvent() {} });
  await declare(store, Object.fromEntries(queues));
  const policy = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 1 } } as const;
  const jobs = new Map<string, Job>();
  const starts: (Job & { readonly at: number })[] = [];
  const pauses = new Map<string, number>();
  const cursors = new Map<string, unknown>();
  let seq = 0;

  const workOf = ({ queue }: Step): string => works[queue % works.length] as string;
  const isRunning = ({ record }: Job): boolean => record.status === "running";

  async function track(step: Step, added: readonly { readonly id: string }[]): Promise<void> {
    for (const { id } of added) {
      const [record] = (await store.loadJobs([{ namespace: "default", id }])) as [JobRecord];
      jobs.set(id, { work: workOf(step), group: step.group, seq: seq++, ...jobs.get(id), record });
    }
  }

  function usage(work: string, group?: string): FlowUsage {
    const isOwn = (job: Job): boolean => job.work === work && (!group || job.group === group);
    const windowMs = (queues.get(work)?.rateLimit?.perSeconds ?? 0) * 1000;
    return {
      running: [...jobs.values()].filter(isOwn).filter(isRunning).length,
      starts: starts.filter(isOwn).map(({ at }) => ({ count: 1, expiresAt: at + windowMs })),
      pausedUntil: pauses.get(`${work} ${group}`),
    };
  }

  function allowedIn(work: string): Allowed {
    const facts = { limits: queues.get(work) ?? {}, handler: usage(work), now: store.now() };
    const own = [...jobs.values()].filter((job) => job.work === work);
    const keyOf = ({ record }: Job) => flowOf(record).debounceKey;
    const isBehindKey = (job: Job): boolean =>
      keyOf(job) !== undefined &&
      own.some((other) => keyOf(other) === keyOf(job) && other.seq < job.seq);
    const positionOf = ({ record, seq }: Job) => ({
      priority: flowOf(record).priority,
      dueAt: record.dueAt as number,
      seq,
    });
    const groups = Array.from(
      groupBy(own, ({ group }) => group ?? ""),
      ([group, queued]) => {
        const { count } = decideStarts({ ...facts, group: group ? usage(work, group) : undefined });
        return (group && facts.limits.ordered ? queued.slice(0, 1) : queued)
          .filter((job) => !isRunning(job) && !isBehindKey(job))
          .filter((job) => positionOf(job).dueAt <= facts.now)
          .sort((a, b) => compareQueued(positionOf(a), positionOf(b)))
          .slice(0, count)
          .map(({ record }) => record.id);
      },
    );
    const { count } = decideStarts({ ...facts, runningInProcess: facts.handler.running });
    return { work, groups, count: Math.min(count, groups.flat().length) };
  }

  /** Applies the ends to the model, and returns their writes. */
  function end(ends: Step["ends"]): readonly JobWrite[] {
    return [...jobs.values()].filter(isRunning).flatMap((job, i) => {
      const status = ends[i] ?? "runs";
      if (status === "runs") return [];
      const ending = status === "stopped" ? { status, exitCode: 0 } : { status };
      const write = prepareEvent(runtime, endOf(job, ending, store.now()))?.write as JobWrite;
      if (write.next?.status === "pending") job.record = write.next;
      else jobs.delete(job.record.id);
      return write;
    });
  }

  return {
    async enqueue(step: Step) {
      const { group, priority, n } = step;
      const startAt = n === 0 ? store.now() + 1_000 : undefined;
      const job = { work: workOf(step), group, priority, startAt, ...policy };
      await track(step, await scheduler.enqueueMany(Array(Math.max(1, n - 1)).fill(job)));
    },
    // A key stays in one group: across groups, a claim finds its next Job only at a later poll.
    async debounce(step: Step) {
      const { group, priority, n } = step;
      const debounce = { key: `key-${group}`, seconds: n % 2 };
      const job = { work: workOf(step), group, priority, debounce, ...policy };
      await track(step, [await scheduler.enqueue(job)]);
    },
    async pause(step: Step) {
      const until = step.n === 0 ? undefined : store.now() + step.n * 300;
      await scheduler.pauseWork(workOf(step), { group: step.group, until });
      const scope = `${workOf(step)} ${step.group}`;
      pauses.set(scope, Math.max(pauses.get(scope) ?? 0, until ?? Infinity));
    },
    async resume(step: Step) {
      await scheduler.resumeWork(workOf(step), { group: step.group });
      pauses.delete(`${workOf(step)} ${step.group}`);
    },
    async exchange({ slots, ends, n }: Step) {
      const writes = end(ends);
      const allowed = works.map(allowedIn);
      const result = await (store.queues as QueueStore).exchange({
        worker: "w",
        leaseMs: 1e9,
        startsAtOnce: true,
        writes,
        slots,
        ahead: 0,
        queues: works.map((name) => ({
          name,
          running: usage(name).running,
          mayReserve: false,
          cursor: n === 0 ? undefined : cursors.get(name),
        })),
      });
      expect(result.stored).toEqual(writes.map(() => true));
      const records = result.jobs.map(({ record }) => record);
      checkPicks(allowed, records, slots);
      for (const { name, cursor } of result.queues) cursors.set(name, cursor);
      for (const record of records) {
        const job = Object.assign(jobs.get(record.id) as Job, { record });
        starts.push({ ...job, at: store.now() });
      }
    },
    close: () => scheduler.stop(),
  };
}

/** With ample room, the count and the prefixes together leave only one set of Jobs. */
function checkPicks(allowed: readonly Allowed[], picked: readonly JobRecord[], slots: number) {
  const ids = picked.map(({ id }) => id);
  const total = sumOf(allowed, ({ count }) => count);
  expect(ids.length, "Jobs in all").toBe(Math.min(slots, total));
  expect(allowed.flatMap(({ groups }) => groups.flat())).toEqual(expect.arrayContaining(ids));
  for (const { count, groups } of allowed) {
    const taken = groups.map((group) => group.filter((id) => ids.includes(id)));
    const prefixes = groups.map((group, i) => group.slice(0, taken[i]?.length));
    expect(taken, "a prefix of each group").toEqual(prefixes);
    expect(taken.flat().length, "Jobs of a queue").toBeLessThanOrEqual(count);
  }
}
