// Under a backlog of short Jobs, results are stored while the next Jobs are claimed.

import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext } from "../../src/index.ts";
import type { Exchange, ExchangeRequest, ReservedJob } from "../../src/stores/exchange.ts";
import { WAIT } from "../../test/support/exchange.ts";
import { intercept } from "../../test/support/intercept.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { gate } from "../../test/support/started.ts";
import { postgresFixture } from "../postgres-fixture.ts";

const IDS = Array.from({ length: 3_000 }, (_, i) => `job-${i}`);

/** Starts a worker on a backlog of empty Jobs, with `around` around each of its exchanges. */
async function drain(around: (exchange: Exchange) => Exchange, poolSize = 10) {
  const { newPool, schema } = postgresFixture();
  const store = postgresStore(newPool({ max: poolSize }), { schema });
  const started: string[] = [];
  let stored = 0;
  const taken: ReservedJob[] = [];
  const exchange = around(async (request) => {
    const result = await store.exchange(request);
    taken.push(...result.jobs);
    return result;
  });
  const scheduler = createScheduler({
    store: intercept(store, { exchange }),
    work: { task: ({ input }: JobContext<string>): void => void started.push(input) },
    onEvent({ type }) {
      if (type === "job.succeeded") stored += 1;
    },
  });
  onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
  await scheduler.enqueueMany(IDS.map((id) => ({ work: "task", id, input: id })));
  await scheduler.start({ concurrency: 200 });
  /** On a busy machine, a reserved Job can wait so long that it is released and overtaken. */
  const wasReservedOnce = (): ((id: string) => boolean) => {
    const byId = Map.groupBy(taken, ({ record }) => record.id);
    return (id) => byId.get(id)?.length === 1 && byId.get(id)?.[0]?.record.worker === undefined;
  };
  async function expectDrainInOrder(): Promise<void> {
    await expect.poll(() => stored, WAIT).toBe(IDS.length);
    expect(started).toHaveLength(IDS.length);
    expect(started.filter(wasReservedOnce())).toEqual(IDS.filter(wasReservedOnce()));
  }
  return { started, expectDrainInOrder };
}

/** Collects the claims that were sent in the same tick as an exchange that only stores results. */
function parallelClaims() {
  const claims = new Set<ExchangeRequest>();
  let followsResults = false;
  const note = (request: ExchangeRequest): void => {
    if (followsResults && request.ahead > 0) claims.add(request);
    followsResults = request.queues.length === 0;
    queueMicrotask(() => {
      followsResults = false;
    });
  };
  return { claims, note };
}

it.each([
  { poolSize: 10, isParallel: true },
  { poolSize: 3, isParallel: false },
])("a backlog starts in order with %o", async ({ poolSize, isParallel }) => {
  const { claims, note } = parallelClaims();
  const { expectDrainInOrder } = await drain(
    (exchange) => (request) => {
      note(request);
      return exchange(request);
    },
    poolSize,
  );
  await expectDrainInOrder();
  expect(claims.size > 0).toBe(isParallel);
});

it("no claimed Job starts until the results beside its claim are stored", async () => {
  const { claims, note } = parallelClaims();
  const results = gate();
  let claimed: readonly string[] = [];
  const { started, expectDrainInOrder } = await drain((exchange) => async (request) => {
    note(request);
    // The claim, if there is one, follows in this tick.
    await Promise.resolve();
    const [first] = claims;
    if (first !== undefined && request.queues.length === 0) await results.opened;
    const result = await exchange(request);
    if (request === first) claimed = result.jobs.map(({ record }) => record.id);
    return result;
  });
  onTestFinished(results.open);
  await expect.poll(() => claimed, WAIT).not.toEqual([]);
  await sleep(50);
  expect(started.filter((id) => claimed.includes(id))).toEqual([]);
  results.open();
  await expectDrainInOrder();
});
