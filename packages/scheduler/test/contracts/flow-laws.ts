import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { definitionsOf } from "../../src/handlers/definitions.ts";
import { createScheduler, type FlowLimits } from "../../src/index.ts";
import { endOf, sendEvents } from "../../src/jobs/transitions.ts";
import { LOST } from "../../src/model/losses.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { claimJobs } from "../support/claims.ts";
import type { StoreAt } from "./flow.ts";

const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 });
const between = (min: number, max: number) => fc.integer({ min, max });

const limitsArbitrary = fc
  .record({
    global: optional(between(2, 4)),
    perGroup: optional(between(1, 2)),
    ordered: fc.boolean(),
    rateLimit: optional(
      fc.record({ starts: between(1, 3), perSeconds: between(1, 3), perGroup: fc.boolean() }),
    ),
  })
  .map(({ global, perGroup, ...rest }) => ({
    ...rest,
    concurrency: { global, perGroup: rest.ordered ? undefined : perGroup },
  }));

const ENDINGS = [{ status: "stopped", exitCode: 0 }, { status: "failed" }, LOST] as const;

const stepArbitrary = fc.record({
  kind: fc.constantFrom(
    "enqueue",
    "enqueue",
    "debounce",
    "claim",
    "claim",
    "end",
    "cancel",
    "wait",
  ),
  group: fc.constantFrom(undefined, "g", "g", "h"),
  priority: between(-1, 1),
  n: between(0, 5),
});

/** The laws of flow control under random commands, checked against an independent model. */
export function flowLaws(name: string, storeAt: StoreAt, numRuns: number): void {
  it(`on ${name} no limit is exceeded, order holds, nothing is stuck, and whyJob agrees with the claim`, async () => {
    const clock = { now: Date.UTC(2026, 0) };
    const store = storeAt(() => clock.now);
    await store.open();
    onTestFinished(() => store.close());
    let serial = 0;
    const steps = fc.array(stepArbitrary, { minLength: 15, maxLength: 40 });
    await fc.assert(
      fc.property(limitsArbitrary, steps, async (limits, commands) => {
        const queue = await model(store, `w${serial++}`, limits);
        for (const { kind, n, ...fields } of commands) {
          if (kind === "wait") clock.now += n * 400;
          else await queue[kind](n, fields);
        }
        // No slot has leaked if everything finishes.
        for (let round = 0; queue.unfinished() > 0; round += 1) {
          expect(round).toBeLessThan(100);
          clock.now += 3_000;
          await queue.claim(0);
          await queue.end(0);
        }
        await queue.close();
      }),
      { numRuns },
    );
  });
}

interface Fields {
  readonly group: string | undefined;
  readonly priority: number;
}

async function model(store: InternalStore, work: string, limits: FlowLimits) {
  const { concurrency, rateLimit, ordered } = limits;
  const runtime = runtimeOf({ store, onEvent: () => {} });
  const scheduler = createScheduler({ store });
  await definitionsOf(store, { [work]: { ...limits, handler: () => {} } }).declare(() => {});
  const request = { works: [work], worker: "w", leaseMs: 1e9, startsAtOnce: true };
  const policy = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 1 } } as const;
  /** Unfinished Jobs in enqueue order. */
  const jobs = new Map<string, Fields & { isDebounced?: boolean }>();
  const running = new Map<string, JobRecord>();
  const starts: { at: number; group: string | undefined }[] = [];
  const edits = { requested: 0, handled: 0 };

  function checkStart({ id, spec }: JobRecord, passedOver: readonly string[]) {
    const { group, priority, isDebounced } = jobs.get(id) ?? expect.fail(`${id} has ended`);
    const inGroup = (other: string) => jobs.get(other)?.group === group;
    const active = [...running.keys()];
    expect(active.length).toBeLessThan(concurrency?.global ?? Infinity);
    if (group)
      expect(active.filter(inGroup).length).toBeLessThan(concurrency?.perGroup ?? Infinity);
    if (ordered) expect([...jobs.keys()].find(inGroup)).toBe(id);
    for (const other of passedOver.filter(inGroup)) {
      expect(jobs.get(other)?.priority).toBeLessThanOrEqual(priority);
    }
    if (rateLimit && (group || !rateLimit.perGroup)) {
      const recent = starts.filter(({ at }) => at > store.now() - rateLimit.perSeconds * 1000);
      const counted = recent.filter((start) => !rateLimit.perGroup || start.group === group);
      expect(counted.length).toBeLessThan(rateLimit.starts);
    }
    starts.push({ at: store.now(), group });
    if (!isDebounced) return;
    expect(active.filter((other) => jobs.get(other)?.isDebounced)).toEqual([]);
    edits.handled = JSON.parse(spec).input;
  }

  /** No worker is listed, so `noWorker` means that nothing else is in the way. */
  async function startable() {
    const ids = [...jobs.keys()];
    const reasons = await Promise.all(ids.map((id) => scheduler.whyJob(id)));
    return ids.filter((_, i) => reasons[i]?.reason === "noWorker");
  }

  return {
    unfinished: () => jobs.size,
    async enqueue(n: number, fields: Fields) {
      const startAt = n === 5 ? store.now() + 1_000 : undefined;
      jobs.set((await scheduler.enqueue({ work, startAt, ...policy, ...fields })).id, fields);
    },
    async debounce(n: number, { priority }: Fields) {
      const job = {
        work,
        priority,
        input: ++edits.requested,
        debounce: { key: "k", seconds: n % 2 },
      };
      const { id } = await scheduler.enqueue({ ...job, ...policy });
      jobs.set(id, { group: undefined, priority, isDebounced: true });
    },
    async claim(n: number) {
      const expected = await startable();
      const claimed = await claimJobs(store, { ...request, limit: n + 1 });
      const passedOver = expected.filter((id) => !claimed.some((job) => job.id === id));
      for (const record of claimed) {
        expect(expected).toContain(record.id);
        checkStart(record, passedOver);
        running.set(record.id, record);
      }
      if (claimed.length <= n) expect(await startable()).toEqual([]);
    },
    async end(n: number) {
      const record = [...running.values()][n % running.size];
      if (record === undefined) return;
      const ending = endOf({ record }, ENDINGS[n % 3] ?? LOST, store.now());
      // The repeat stands for a worker that was believed dead.
      const [sent] = await sendEvents(runtime, [ending]);
      await sendEvents(runtime, [ending]);
      running.delete(record.id);
      if (sent?.state.job.status !== "pending") jobs.delete(record.id);
    },
    async cancel(n: number) {
      const id = [...jobs.keys()][n];
      if (id === undefined || jobs.get(id)?.isDebounced) return;
      await scheduler.cancel(id);
      if (!running.has(id)) jobs.delete(id);
    },
    async close() {
      await scheduler.stop();
      expect(edits.handled).toBe(edits.requested);
    },
  };
}
