import { expect, it } from "vitest";
import type { FlowLimits } from "../../src/index.ts";
import type { QueueState } from "../../src/stores/exchange.ts";
import { type Driver, driverOf, type NewJob, START } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

interface Row {
  readonly limits?: FlowLimits;
  readonly jobs: readonly Partial<NewJob>[];
  readonly prepare?: (driver: Driver) => Promise<unknown>;
  /** The free slots of each exchange, 5 by default. No attempt ends. */
  readonly slots?: readonly number[];
  readonly state: QueueState;
  /** By default never. */
  readonly inSeconds?: number;
}

const times = (count: number, job: Partial<NewJob> = {}) => Array(count).fill(job);
const rateLimit = { starts: 1, perSeconds: 60 };
const pause = ({ producer }: Driver) => producer.pauseWork("a", { until: START + 7_000 });

const ROWS: Readonly<Record<string, Row>> = {
  "no Job": { jobs: [], state: "drained" },
  "as many Jobs as slots": { jobs: times(5), state: "drained" },
  "as many Jobs with a priority as slots": { jobs: times(5, { priority: 1 }), state: "drained" },
  "more Jobs than slots": { jobs: times(6), state: "backlog", inSeconds: 0 },
  "more Jobs with a priority than slots": {
    jobs: times(6, { priority: 1 }),
    state: "backlog",
    inSeconds: 0,
  },
  "a delayed Job": { jobs: [{}, { delaySeconds: 9 }], state: "drained", inSeconds: 9 },
  "a delayed Job in a group": {
    jobs: [{}, { delaySeconds: 9, group: "g" }],
    state: "drained",
    inSeconds: 9,
  },
  "a pause": { jobs: times(1), prepare: pause, state: "paused", inSeconds: 7 },
  "a pause and no Job": { jobs: [], prepare: pause, state: "paused", inSeconds: 7 },
  "a pause without end": {
    jobs: times(1),
    prepare: ({ producer }) => producer.pauseWork("a"),
    state: "paused",
  },
  "a global limit": { limits: { concurrency: { global: 2 } }, jobs: times(3), state: "full" },
  "a global limit and no other Job": {
    limits: { concurrency: { global: 2 } },
    jobs: times(2),
    slots: [5, 5],
    state: "drained",
  },
  "a rate limit": { limits: { rateLimit }, jobs: times(2), state: "paused", inSeconds: 60 },
  "a rate limit and no other Job": {
    limits: { rateLimit },
    jobs: times(1),
    slots: [5, 5],
    state: "drained",
  },
  "a rate limit and a global limit": {
    limits: { rateLimit, concurrency: { global: 1 } },
    jobs: times(2),
    state: "full",
  },
  "a full group": {
    limits: { concurrency: { perGroup: 1 } },
    jobs: times(2, { group: "g" }),
    state: "waiting",
  },
};

/** All stores report the same state and next time in the same situation. */
export function queueStatesContract(name: string, storeAt: StoreAt): void {
  it.each(Object.entries(ROWS))(`the state of a queue on ${name} with %s`, async (_, row) => {
    const { limits = {}, jobs, slots = [5], state, inSeconds = Infinity } = row;
    const store = storeAt(() => START);
    const driver = await driverOf(store, { a: limits });
    driver.request.startsAtOnce = true;
    await driver.enqueue(jobs.length, (i) => ({ work: "a", ...jobs[i] }));
    await row.prepare?.(driver);
    for (const free of slots.slice(0, -1)) await driver.exchange(free, []);
    const { queues } = await driver.exchange(slots.at(-1) as number, []);
    expect(queues).toMatchObject([{ state, nextAt: START + inSeconds * 1000 }]);
  });
}
