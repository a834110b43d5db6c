import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { definitionsOf } from "../../src/handlers/definitions.ts";
import type { FlowLimits } from "../../src/index.ts";
import type { NewJob } from "../support/exchange.ts";
import { databaseOf } from "../support/internal-stores.ts";
import { worldOf } from "./fairness.ts";
import type { StoreAt } from "./flow.ts";

/** A store that counts the rows which it reads. */
export interface CountingStore {
  readonly storeAt: StoreAt;
  rowsOf(work: () => Promise<unknown>): Promise<number>;
}

const SIZES = [200, 2_000];
const MEASURED_JOBS = 5;

type World = Awaited<ReturnType<typeof worldOf>>;
type OtherWorker = "away" | "full" | "full of other work";

interface Backlog {
  readonly limits: FlowLimits;
  /** The handlers of the Jobs in a group, in enqueue order. The measured worker has only `a`. */
  readonly worksOf: (group: number) => readonly string[];
  /** How many Jobs of each group the measured worker runs first. */
  readonly ownJobs?: number;
}

const PER_GROUP = { concurrency: { perGroup: 2 } };
const GLOBAL = { concurrency: { global: 200 } };
const MIXES = [["b"], ["c"], ["b", "c"], ["c", "b"]];

/** Only under a limit does a claim look at other workers. */
const LIMITED: Readonly<Record<string, Backlog>> = {
  "a limit per group": { limits: PER_GROUP, worksOf: () => ["b"] },
  "a global limit": { limits: GLOBAL, worksOf: () => ["b"] },
  "ordered groups with own Jobs behind the head": {
    limits: { ordered: true },
    worksOf: () => ["b", "a"],
  },
  "several other handlers": { limits: GLOBAL, worksOf: (i) => MIXES[i % MIXES.length] ?? [] },
};

const BACKLOGS: Readonly<Record<string, Backlog>> = {
  ...LIMITED,
  "no limits": { limits: {}, worksOf: () => ["b"] },
  "groups that had Jobs of both": { limits: PER_GROUP, worksOf: () => ["b", "a"], ownJobs: 1 },
};

/** What the groups of a shared queue cost a worker that has no handler for their Jobs. */
export function foreignGroupsContract(name: string, counting: () => CountingStore): void {
  describe.each<OtherWorker>(["away", "full", "full of other work"])(
    `on ${name}, a claim reads no more rows beside more groups of a worker that is %s`,
    (other) => {
      it.each(Object.entries(other === "away" ? BACKLOGS : LIMITED))(
        "%s",
        { timeout: 120_000 },
        async (_, backlog) => {
          const [small, large] = await measure(counting(), backlog, other);
          for (const kind of ["poll", "job", "upkeep"] as const) {
            expect(small?.[kind], kind).toBeGreaterThan(0);
            expect(large?.[kind], kind).toBeLessThan(1.2 * (small?.[kind] ?? 0) + 10);
          }
        },
      );
    },
  );
  describe(`on ${name}, a group that a worker has passed`, () => wakeUps(counting));
}

async function measure({ storeAt, rowsOf }: CountingStore, backlog: Backlog, other: OtherWorker) {
  const world = await worldOf(storeAt, backlog.limits);
  const own = await world.worker("a", 100);
  if (other !== "away") await fillOtherWorker(world, other);
  const costs = [];
  for (const [step, size] of SIZES.entries()) {
    const from = SIZES[step - 1] ?? 0;
    await enqueueGroups(world, from, size, backlog.worksOf);
    let started = 0;
    do started += (await own.claim({ ends: Infinity })).length;
    while (own.held.length > 0 || own.report()?.state === "backlog");
    expect(started).toBe((size - from) * (backlog.ownJobs ?? 0));

    const job = await rowsOf(async () => {
      for (let i = 0; i < MEASURED_JOBS; i += 1) {
        await world.enqueue(`a${size}-${i}`, { group: `own-${i}` });
        expect(await own.claim({ ends: 1 })).toEqual([`a${size}-${i}`]);
      }
      await own.claim({ ends: 1 });
    });
    const poll = await rowsOf(async () => expect(await own.claim()).toEqual([]));
    const upkeep = await rowsOf(async () => world.store.wakeGroups({ work: "", groupKey: "" }, 20));
    costs.push({ poll, job: job / MEASURED_JOBS, upkeep });
  }
  return costs;
}

/** A worker that runs nothing of the queue is still left room for one Job. */
async function fillOtherWorker(world: World, other: OtherWorker): Promise<void> {
  const worker = await world.worker("b c elsewhere", 1);
  const work = other === "full" ? "b" : "elsewhere";
  await world.producer.enqueue({ work });
  const queues = [{ name: work, running: 0, mayReserve: false }];
  expect(await worker.claim(other === "full" ? {} : { queues })).toHaveLength(1);
}

function enqueueGroups(world: World, from: number, to: number, worksOf: Backlog["worksOf"]) {
  const groups = Array.from({ length: to - from }, (_, i) => from + i);
  return world.producer.enqueueMany(
    groups.flatMap((i) => worksOf(i).map((work) => ({ work, id: `${work}${i}`, group: `g${i}` }))),
  );
}

function wakeUps(counting: () => CountingStore): void {
  /** The worker of `a` has passed the group g, whose first Job is b1. */
  async function passed(limits: FlowLimits, behind?: Partial<NewJob>) {
    const world = await worldOf(counting().storeAt, limits);
    const own = await world.worker("a");
    await world.enqueue("b1", { group: "g" });
    if (behind) await world.enqueue("a2", { group: "g", ...behind });
    expect(await own.settle()).toEqual([]);
    return { ...world, own };
  }

  it("offers it a new Job", async () => {
    const { enqueue, own } = await passed({});
    await enqueue("a2", { group: "g" });
    expect(await own.claim()).toEqual(["a2"]);
  });

  it("offers it a Job that has become due", async () => {
    const { clock, own } = await passed({}, { delaySeconds: 1 });
    clock.now += 1_000;
    expect(await own.claim()).toEqual(["a2"]);
  });

  it.each(["ended", "cancelled", "deleted"])(
    "offers it the Job behind a head that is %s",
    async (how) => {
      const { own, worker, producer, store } = await passed({ ordered: true }, {});
      if (how === "ended") {
        const other = await worker("b");
        expect([await other.claim(), await other.claim({ ends: 1 })]).toEqual([["b1"], []]);
      } else if (how === "cancelled") await producer.cancel("b1");
      else
        await databaseOf(store).exec(
          `delete from ${databaseOf(store).table("jobs")} where id = 'b1'`,
          [],
        );
      expect(await own.claim()).toEqual(["a2"]);
    },
  );

  it("offers it a Job when the queue stops being ordered", async () => {
    const { own, declare } = await passed({ ordered: true }, {});
    await declare({});
    expect(await own.claim()).toEqual(["a2"]);
  });

  it.each(["ended", "deleted"])(
    "offers it a Job whose debounce key's holder is %s",
    async (how) => {
      const { enqueue, producer, own, store } = await passed({});
      const keyed = { work: "a", debounce: { key: "k", seconds: 0 } };
      await producer.enqueue({ ...keyed, group: "other" });
      await own.settle();
      const { id } = await producer.enqueue({ ...keyed, group: "g" });
      await enqueue("b3", { group: "g" });
      expect(await own.settle()).toEqual([]);
      if (how === "deleted") {
        await store.saveJobs(own.held.splice(0).map((before) => ({ before, next: undefined })));
      }
      expect(await own.claim({ ends: 1 })).toEqual([id]);
    },
  );

  it("keeps its place among the groups of several handlers", async () => {
    const world = await worldOf(counting().storeAt);
    await enqueueGroups(world, 0, 6, (i) => [i % 3 === 0 ? "c" : "b"]);
    expect(await (await world.worker("a")).settle()).toEqual([]);
    await enqueueGroups(world, 6, 8, () => ["c"]);
    const other = await world.worker("b c");
    const started: string[] = [];
    for (let i = 0; i < 8; i += 1) started.push(...(await other.claim({ slots: 1 })));
    expect(started.join(" ")).toBe("c0 b1 b2 c3 b4 b5 c6 c7");
  });

  it("is passed in bounded steps, in which no own group loses its turn", async () => {
    const world = await worldOf(counting().storeAt);
    const own = await world.worker("a", 20);
    await world.enqueue(Array.from({ length: 30 }, (_, i) => `a${i}`).join(" "), { group: "x" });
    await enqueueGroups(world, 0, 4_000, () => ["b"]);
    await world.enqueue("ay", { group: "y" });
    expect(await own.claim()).toEqual(["a0"]);
    expect(own.report()?.state).toBe("backlog");
    expect((await own.settle())[0]).toBe("ay");
  });

  it("may have had its turn before the queue was shared", async () => {
    const { store, enqueue, worker } = await worldOf(counting().storeAt);
    await enqueue("p1", { group: "g" });
    const member = { queue: "p", handler() {} };
    await definitionsOf(store, { p: member, r: member }, [], { p: {} }).declare(() => {});
    const claimOf = async (work: string) =>
      (await worker(work)).claim({
        queues: [{ name: "p", works: [work], running: 0, mayReserve: false }],
      });
    expect([await claimOf("r"), await claimOf("p")]).toEqual([[], ["p1"]]);
  });

  it("gets a turn from the upkeep if its mark is wrong", async () => {
    const { store, enqueue, own } = await passed({});
    const { exec, table, isPostgres } = databaseOf(store);
    await enqueue("a2", { group: "g" });
    await exec(`update ${table("turns")} set only_for = '${isPostgres ? "{b}" : '["b"]'}'`, []);
    expect(await own.claim()).toEqual([]);
    await store.wakeGroups({ work: "", groupKey: "" }, 20);
    expect(await own.claim()).toEqual(["a2"]);
  });

  it("may have Jobs of many handlers with long names", async () => {
    const { producer, declare, enqueue, worker } = await worldOf(counting().storeAt);
    const works = Array.from({ length: 60 }, () => randomBytes(100).toString("hex"));
    await declare({}, ["a", ...works]);
    await producer.enqueueMany(works.map((work) => ({ work, group: "g" })));
    await enqueue("a1", { group: "x" });
    expect(await (await worker("a")).settle()).toEqual(["a1"]);
    expect(await (await worker(works[59] as string)).settle()).toHaveLength(1);
  });
}
