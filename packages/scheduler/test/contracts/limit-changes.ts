import { describe, expect, it } from "vitest";
import type { FlowLimits, LimitChanges } from "../../src/index.ts";
import { type MakeStore, worldOf } from "./shared-queues.ts";

const concurrency = { global: 5, perProcess: 4, perGroup: 3 };
const rateLimit = { starts: 2, perSeconds: 60, perGroup: true };
const DECLARED = { concurrency, rateLimit };
const slower = { starts: 1, perSeconds: 60 };

export function limitChangesContract(name: string, make: MakeStore): void {
  async function deployed(declared: FlowLimits = DECLARED) {
    const world = worldOf(make);
    const deploy = (limits: FlowLimits) => {
      world.clock.now += 1;
      return world.media(limits).runDue();
    };
    await deploy(declared);
    const set = (changes: LimitChanges | null) => world.connect().setLimits("media", changes);
    const inForce = async () => (await world.producer.queues())[0]?.limits;
    return { ...world, deploy, set, inForce };
  }

  describe(`setLimits on ${name}`, () => {
    it("keeps the rate limit when it lowers the concurrency", async () => {
      const declared = { concurrency: { global: 5 }, rateLimit: { starts: 2, perSeconds: 60 } };
      const { set, enqueue, deploy, started } = await deployed(declared);
      await set({ concurrency: { global: 1 } });
      await enqueue("a1 a2 a3 a4");
      await deploy(declared);
      expect(started).toEqual(["a1", "a2"]);
    });

    it.each<[LimitChanges[], FlowLimits]>([
      [[{ concurrency: { global: 1 } }], { concurrency: { ...concurrency, global: 1 }, rateLimit }],
      [
        [{ concurrency: { global: null, perGroup: null } }],
        { concurrency: { perProcess: 4 }, rateLimit },
      ],
      [[{ concurrency: null }], { rateLimit }],
      [[{ rateLimit: null }], { concurrency }],
      [[{ rateLimit: slower }], { concurrency, rateLimit: { ...slower, perGroup: true } }],
      [[{ rateLimit: { ...slower, perGroup: false } }], { concurrency, rateLimit: slower }],
      [[{ rateLimit: null }, { rateLimit: slower }], { concurrency, rateLimit: slower }],
      [[{ ordered: true }], { ...DECLARED, ordered: true }],
      [[{ ordered: true }, { ordered: null }], DECLARED],
      [
        [{ concurrency: null }, { concurrency: { global: 9 } }],
        { concurrency: { global: 9 }, rateLimit },
      ],
      [[{ rateLimit: null }, {}, { rateLimit: undefined }], { concurrency }],
    ])("changes only what %j names, until a reset", async (calls, expected) => {
      const { set, inForce } = await deployed();
      for (const changes of calls) await set(changes);
      expect(await inForce()).toEqual(expected);
      await set(null);
      expect(await inForce()).toEqual(DECLARED);
    });

    it("changes nothing for fields that are empty or undefined", async () => {
      const { set, producer } = await deployed();
      await set({});
      await set({ concurrency: {}, rateLimit: undefined, ordered: undefined });
      await set({ concurrency: { global: undefined } });
      expect(await producer.queues()).toMatchObject([{ limits: DECLARED, override: false }]);
    });

    it("lets a deploy change the limits that it has not named", async () => {
      const { set, deploy, inForce } = await deployed();
      await set({ concurrency: { global: 1, perGroup: null } });
      await deploy({ concurrency: { global: 9, perGroup: 2 }, rateLimit: slower });
      expect(await inForce()).toEqual({ concurrency: { global: 1 }, rateLimit: slower });
    });

    it("adds up the calls that several processes make at once", async () => {
      const { set, inForce } = await deployed();
      const each = Object.keys(concurrency).map((field) => ({ concurrency: { [field]: 1 } }));
      await Promise.all([...each, { rateLimit: null }].map(set));
      expect(await inForce()).toEqual({ concurrency: { global: 1, perProcess: 1, perGroup: 1 } });
    });

    it("keeps the declared limits under a call before the first start", async () => {
      const { media, producer } = worldOf(make);
      const scheduler = media(DECLARED);
      await scheduler.setLimits("media", { concurrency: null });
      expect((await scheduler.queues())[0]?.limits).toEqual({ rateLimit });
      await scheduler.runDue();
      expect((await producer.queues())[0]?.limits).toEqual({ rateLimit });
    });
  });
}
