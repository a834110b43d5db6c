import { describe, expect, it } from "vitest";
import type { FlowLimits, GroupLimitChanges, GroupLimits } from "../../src/index.ts";
import { readOverview } from "../../src/monitor/overview.ts";
import { type MakeStore, worldOf } from "./shared-queues.ts";

const atOnce = (perGroup: number) => ({ concurrency: { perGroup } });
const rate = (starts: number, perSeconds = 60) => ({ rateLimit: { starts, perSeconds } });
const ratePerGroup = (starts: number, perSeconds = 60) => ({
  rateLimit: { starts, perSeconds, perGroup: true as const },
});
const GOLD = { group: "gold" };

export function groupLimitsContract(name: string, make: MakeStore): void {
  describe.each([
    ["a handler's own queue", "a"],
    ["a shared queue", "media"],
  ])(`a group's own limits on ${name}, in %s`, (_, queue) => {
    async function deployed(declared: FlowLimits = {}) {
      const world = worldOf(make);
      const { producer, clock, handler, started, store } = world;
      const workerWith = (limits: FlowLimits) => {
        clock.now += 1;
        return queue === "a"
          ? world.connect({ work: { a: { ...limits, handler } } })
          : world.media(limits);
      };
      const worker = workerWith(declared);
      await worker.runDue();
      const set = (changes: GroupLimitChanges | null, group = "gold") =>
        producer.setLimits(queue, changes, { group });
      return {
        ...world,
        worker,
        workerWith,
        set,
        /** Enqueues Jobs that run until `finish`. */
        hold: (ids: string, group = "gold") => world.enqueue(ids, { group, input: "wait" }),
        own: async () => (await producer.groupLimits(queue, GOLD)).items[0]?.limits,
        backlog: async () => (await readOverview(store)).backlog.summary,
        /** The Jobs that start after this many seconds. */
        async runAfter(seconds: number): Promise<string> {
          clock.now += seconds * 1000;
          await worker.runDue();
          return started.splice(0).sort().join(" ");
        },
      };
    }

    it("raise and lower the limit for all workers, and for no other group", async () => {
      const world = await deployed(atOnce(2));
      await world.set(atOnce(3));
      await world.set(atOnce(1), "trial");
      await world.hold("a1 a2 a3 a4");
      await world.hold("a5 a6", "trial");
      await world.hold("a7 a8 a9", "usual");
      await world.worker.start();
      await world.workerWith(atOnce(2)).start();
      await world.expectStarted("a1 a2 a3 a5 a7 a8");
      expect(await world.producer.whyJob("a4")).toMatchObject({
        reason: "groupLimit",
        message: expect.stringContaining("in the group gold is at its own limit of 3 at a time"),
        blockedBy: ["a1", "a2", "a3"],
      });
      expect((await world.producer.whyJob("a9"))?.message).toContain("at its limit of 2 at");
    });

    it("start waiting Jobs when raised or reset, and stop none when lowered", async () => {
      const { set, hold, worker, expectStarted, finish, producer } = await deployed(atOnce(1));
      await hold("a1 a2 a3 a4");
      await worker.start();
      await expectStarted("a1");
      await set(atOnce(2));
      await expectStarted("a1 a2");
      await set(atOnce(1));
      await producer.setLimits(queue, atOnce(3));
      expect(await producer.job("a2")).toMatchObject({ status: "running" });
      expect(await producer.whyJob("a3")).toMatchObject({ reason: "groupLimit" });
      await set(null);
      await expectStarted("a1 a2 a3");
      finish("a1");
      await expectStarted("a1 a2 a3 a4");
    });

    // A started worker would hide a missing wake-up, because it also repairs the round-robin.
    it("wake a blocked group for the very next claim", async () => {
      const { set, hold, store } = await deployed(atOnce(1));
      const served = { name: queue, ...(queue === "media" && { works: ["a", "b"] }), running: 0 };
      const request = { worker: "w", leaseMs: 30_000, writes: [], slots: 9, ahead: 0 };
      const claim = async () =>
        (await store.exchange({ ...request, queues: [{ ...served, mayReserve: false }] })).jobs.map(
          ({ record }) => record.id,
        );
      await hold("a1 a2 a3 a4 a5");
      expect([await claim(), await claim()]).toEqual([["a1"], []]);
      await set(atOnce(2));
      expect([await claim(), await claim()]).toEqual([["a2"], []]);
      await set(atOnce(3));
      expect([await claim(), await claim()]).toEqual([["a3"], []]);
      await store.flow.saveOverride(queue, { perGroup: 4 });
      expect(await claim()).toEqual([]);
      await set(null);
      expect(await claim()).toEqual(["a4"]);
    });

    it("apply in a queue without limits", async () => {
      const { set, hold, worker, expectStarted, finish, backlog } = await deployed();
      await set(atOnce(1));
      await hold("a1 a2 a3");
      await hold("a4 a5", "usual");
      await worker.start();
      await expectStarted("a1 a4 a5");
      await expect.poll(backlog).toBe("2 queued: 2 at group gold's limit");
      finish("a1");
      await expectStarted("a1 a2 a4 a5");
    });

    it.each([1, 5])("of %i hold together with the queue's global limit", async (perGroup) => {
      const world = await deployed({ concurrency: { global: 2 } });
      await world.set(atOnce(perGroup));
      await world.hold("a1 a2 a3 a4");
      await world.worker.start();
      await world.expectStarted(perGroup === 1 ? "a1" : "a1 a2");
      const reason = perGroup === 1 ? "groupLimit" : "globalLimit";
      expect(await world.producer.whyJob("a4")).toMatchObject({ reason });
    });

    it("leave an ordered group in order", async () => {
      const { set, hold, producer, worker, expectStarted } = await deployed();
      await set(atOnce(5));
      await producer.setLimits(queue, { ordered: true });
      await expect(set(atOnce(2))).rejects.toThrow("contradicts ordered");
      await hold("a1 a2");
      await hold("a3", "usual");
      await worker.start();
      await expectStarted("a1 a3");
      expect(await producer.whyJob("a2")).toMatchObject({ reason: "ordered" });
    });

    it.each([
      [{}, "a1 a2 a6 a7", "a3 a4"],
      [ratePerGroup(1, 10), "a1 a2 a6", "a3 a4 a7"],
      [rate(50, 10), "a1 a2 a6 a7", "a3 a4"],
    ])("have their own rate and window under %j", async (declared, first, second) => {
      const { set, enqueue, runAfter, producer, backlog } = await deployed(declared);
      await set(rate(2, 600));
      await enqueue("a1 a2 a3 a4 a5", GOLD);
      await enqueue("a6 a7", { group: "usual" });
      expect(await runAfter(0)).toBe(first);
      expect(await producer.whyJob("a3")).toMatchObject({
        reason: "rateLimit",
        message: expect.stringContaining("group gold is at its own rate limit of 2 per 600 s"),
      });
      expect(await backlog()).toContain("3 at group gold's rate limit");
      const early = await runAfter(599);
      expect(early).not.toContain("a3");
      expect(`${await runAfter(3)} ${early}`.trim()).toBe(second);
    });

    it("count against the rate limit of the whole queue", async () => {
      const { set, enqueue, runAfter, producer } = await deployed(rate(2));
      await set(rate(9));
      await enqueue("a1 a2 a3", GOLD);
      expect(await runAfter(0)).toBe("a1 a2");
      expect((await producer.whyJob("a3"))?.message).toContain(`${queue} is limited to 2 per 60`);
    });

    it("keep counting the group's starts when its rate limit changes", async () => {
      const { set, enqueue, runAfter } = await deployed(ratePerGroup(1));
      await enqueue("a1 a2 a3 a4 a5", GOLD);
      expect(await runAfter(0)).toBe("a1");
      await set(rate(3, 600));
      expect(await runAfter(0)).toBe("a2 a3");
      expect(await runAfter(30)).toBe("");
      await set({ rateLimit: null });
      expect(await runAfter(0)).toBe("");
      expect(await runAfter(32)).toBe("a4");
    });

    it.each([
      [ratePerGroup(5), ratePerGroup(5, 1), "a4 a5"],
      [ratePerGroup(5), rate(3), "a4"],
      [rate(3), rate(3, 90), "a4"],
    ])("keep their starts when %j becomes %j", async (declared, changed, others) => {
      const { set, enqueue, runAfter, producer } = await deployed(declared);
      await set(rate(2, 600));
      await enqueue("a1 a2 a3", GOLD);
      expect(await runAfter(0)).toBe("a1 a2");
      await producer.setLimits(queue, { rateLimit: { perGroup: false, ...changed.rateLimit } });
      await enqueue("a4 a5", { group: "usual" });
      expect(await runAfter(0)).toBe(others);
      expect(await runAfter(200)).not.toContain("a3");
      expect(await runAfter(402)).toBe("a3");
    });

    it.each<[GroupLimitChanges, GroupLimits | undefined]>([
      [atOnce(7), { ...atOnce(7), ...rate(2) }],
      [ratePerGroup(4, 0.5), { ...atOnce(5), ...rate(4, 0.5) }],
      [{ concurrency: { perGroup: null } }, rate(2)],
      [{ rateLimit: null }, atOnce(5)],
      [{ concurrency: {} }, { ...atOnce(5), ...rate(2) }],
      [{ concurrency: null, rateLimit: null }, undefined],
    ])("change only in what %j names, until a reset", async (changes, expected) => {
      const { set, own, producer } = await deployed();
      await Promise.all([set(atOnce(5)), set(rate(2))]);
      await set(changes);
      expect(await own()).toEqual(expected);
      await set(null);
      expect(await producer.groupLimits(queue)).toEqual({ items: [] });
    });

    it("outlast the queue's overrides, a deploy and the clean-up", async () => {
      const { set, own, producer, workerWith, store, clock } = await deployed(atOnce(1));
      await set(atOnce(5));
      expect(await producer.queues()).toMatchObject([{ limits: atOnce(1), override: false }]);
      await producer.setLimits(queue, { concurrency: null });
      await producer.setLimits(queue, null);
      await workerWith(rate(3)).runDue();
      clock.now += 400 * 86_400_000;
      await store.flow.prune();
      expect(await own()).toEqual(atOnce(5));
    });

    it("are listed in pages, by namespace and name", async () => {
      const { set, producer } = await deployed();
      for (const group of ["c", "007", "a/b"]) await set(atOnce(2), group);
      await producer.setLimits(queue, atOnce(3), { namespace: "eu", group: "c" });
      const { items, cursor } = await producer.groupLimits(queue, { limit: 2 });
      expect(items.map(({ group }) => group)).toEqual(["007", "a/b"]);
      const inEurope = { namespace: "eu", group: "c", limits: atOnce(3) };
      expect(await producer.groupLimits(queue, { limit: 2, cursor })).toEqual({
        items: [{ namespace: "default", group: "c", limits: atOnce(2) }, inEurope],
      });
      const one = await producer.groupLimits(queue, { namespace: "eu", group: "c" });
      expect(one).toEqual({ items: [inEurope] });
      expect(await producer.groupLimits("undeclared")).toEqual({ items: [] });
    });

    it("are set, listed and reset over HTTP", async () => {
      const { producer, own } = await deployed();
      const call = (method: string, path: string, headers = {}) =>
        producer.handler(
          new Request(`http://localhost/api/queues/${queue}/${path}`, {
            method,
            headers: { "content-type": "application/json", ...headers },
          }),
        );
      await call("POST", "group-limits?group=gold&perGroup=5&starts=2&perSeconds=60");
      await call("POST", "group-limits?group=gold&perGroup=null");
      expect(await (await call("GET", "group-limits?limit=1")).json()).toEqual({
        items: [{ namespace: "default", group: "gold", limits: rate(2) }],
      });
      for (const query of ["perGroup=5", "group=&perGroup=5", "group=gold&global=5"]) {
        expect((await call("POST", `group-limits?${query}`)).status).toBe(400);
      }
      const reset = "reset-group-limits?group=gold";
      expect((await call("POST", reset, { reader: "1" })).status).toBe(403);
      await call("POST", reset);
      expect(await own()).toBeUndefined();
    });

    it("refuse what is not a limit of one group, and change nothing", async () => {
      const { producer } = await deployed();
      const total = { rateLimit: { starts: 1, perSeconds: 1, perGroup: false } };
      const refused: readonly [() => Promise<unknown>, string][] = [
        // @ts-expect-error: `global` is a limit of the queue.
        [() => producer.setLimits(queue, { concurrency: { global: 2 } }, GOLD), "whole queue"],
        // @ts-expect-error: so is `perProcess`.
        [() => producer.setLimits(queue, { concurrency: { perProcess: 2 } }, GOLD), "whole queue"],
        // @ts-expect-error: so is `ordered`.
        [() => producer.setLimits(queue, { ordered: true }, GOLD), "whole queue"],
        // @ts-expect-error: so is a rate limit that does not count per group.
        [() => producer.setLimits(queue, total, GOLD), "whole queue"],
        // @ts-expect-error: an unset variable must not select the whole queue.
        [() => producer.setLimits(queue, atOnce(2), { group: undefined }), "group is undefined"],
        // @ts-expect-error: only a group has a namespace.
        [() => producer.setLimits(queue, atOnce(2), { namespace: "eu" }), "add a group"],
        [() => producer.setLimits(queue, atOnce(0), GOLD), "pause"],
        [() => producer.setLimits("nothing", atOnce(2), GOLD), "there is no queue"],
        [() => producer.groupLimits(queue, { limit: 0 }), "limit"],
      ];
      for (const [call, message] of refused) await expect(call()).rejects.toThrow(message);
      expect(await producer.groupLimits(queue)).toEqual({ items: [] });
      expect(await producer.queues()).toMatchObject([{ override: false }]);
    });
  });
}
