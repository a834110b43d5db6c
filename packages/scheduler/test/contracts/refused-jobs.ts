import type { Attention } from "@mesh/views";
import { describe, expect, it } from "vitest";
import {
  type HandlerContext,
  RateLimitError,
  type SchedulerOptions,
  type WorkDefinition,
} from "../../src/index.ts";
import { type MakeStore, START, serviceOn } from "../support/dashboard.ts";

const PAUSE = 2;
const OTHERS = 20;
const iso = (seconds: number): string => new Date(START + seconds * 1000).toISOString();

interface Setting {
  readonly definition?: Omit<WorkDefinition, "handler">;
  readonly queues?: SchedulerOptions["queues"];
  readonly scope?: "group";
  readonly slots?: number;
  /** Wraps the call of the provider. */
  readonly run?: (context: HandlerContext, call: () => void) => unknown;
}

/** The provider of the handlers `a` and `b` refuses the Jobs whose id starts with `bad`. */
async function setUp(make: MakeStore, { definition, queues, scope, slots = 1, run }: Setting = {}) {
  const provider = { refuses: (id: string): boolean => id.startsWith("bad") };
  const sent: string[] = [];
  const refusedAt: number[] = [];
  const seconds = (): number => (service.clock.now - START) / 1000;
  const handler = (context: HandlerContext): unknown => {
    const call = (): void => {
      if (!provider.refuses(context.runId)) return void sent.push(context.runId);
      refusedAt.push(seconds());
      throw new RateLimitError({ seconds: PAUSE, scope });
    };
    return run ? run(context, call) : call();
  };
  const work = { a: { ...definition, handler }, b: { ...definition, handler } };
  const service = await serviceOn(make, { work, queues });
  return {
    ...service,
    provider,
    sent,
    refusedAt,
    add: (prefix: string, count: number, fields: object = {}) =>
      service.enqueue(count, (i) => ({ work: "a", id: `${prefix}-${i}`, ...fields })),
    /** Runs what is due now and after each pause. Each run is that of a new scheduler. */
    async runUntil(end: number): Promise<void> {
      for (; seconds() <= end; service.clock.now += PAUSE * 1000) {
        await service.connect().runDue({ concurrency: slots });
      }
    },
    attention: (): Promise<readonly Attention[]> => service.get("attention"),
  };
}

const global = { concurrency: { global: 1 } };

/** What becomes of a Job that throws `RateLimitError` again and again, and of the others. */
export function refusedJobsContract(name: string, make: MakeStore): void {
  describe(`a Job that is always refused, on ${name}`, () => {
    it.each<[string, Setting, bad?: object, others?: object]>([
      ["without limits", {}],
      ["under a global limit", { definition: global, slots: 10 }],
      ["in their group", { scope: "group" }, { group: "g" }, { group: "g" }],
      ["with a higher priority", { definition: global }, { priority: 5 }],
      ["in another group", { definition: global }, { group: "g" }, { group: "h" }],
      [
        "in another ordered group",
        { definition: { ordered: true } },
        { group: "g" },
        { group: "h" },
      ],
      [
        "in a shared queue",
        { definition: { queue: "q" }, queues: { q: global } },
        {},
        { work: "b" },
      ],
      [
        "in its second step",
        { run: ({ step }, call) => step("first", () => 1).then(() => step("send", call)) },
      ],
    ])("lets the others run after three refusals: %s", async (_, setting, bad, others) => {
      const { add, runUntil, sent, refusedAt, attention } = await setUp(make, setting);
      await add("bad", 1, bad);
      await add("good", OTHERS, others);
      await runUntil(3 * PAUSE);
      expect([sent.length, refusedAt.length]).toEqual([OTHERS, 3]);
      expect(await attention()).toMatchObject([{ condition: "rateLimited", jobId: "bad-0" }]);
    });

    it.each([
      { priority: 0, pauses: 15 },
      { priority: 5, pauses: 40 },
    ])("five of priority $priority are one item, and let the others run", async (given) => {
      const { add, runUntil, sent, attention } = await setUp(make, { definition: global });
      await add("bad", 5, { priority: given.priority });
      await add("good", OTHERS);
      await runUntil(given.pauses * PAUSE);
      expect(sent).toHaveLength(OTHERS);
      expect(await attention()).toMatchObject([{ work: "a", count: 5, countIsExact: true }]);
    });

    it("waits one more pause each time, and uses no retry", async () => {
      const { add, runUntil, refusedAt, scheduler } = await setUp(make);
      await add("bad", 1);
      await runUntil(22);
      expect(refusedAt).toEqual([0, 2, 4, 8, 14, 22]);
      expect(await scheduler.whyJob("bad-0")).toMatchObject({
        reason: "snoozed",
        message: expect.stringContaining("a threw RateLimitError 6 times in a row"),
        until: new Date(iso(32)),
      });
    });

    it("needs attention from its third refusal until it succeeds", async () => {
      const { add, runUntil, attention, provider, scheduler } = await setUp(make);
      await add("bad", 1);
      await runUntil(2);
      expect(await attention()).toEqual([]);
      await runUntil(4);
      expect(await attention()).toEqual([
        {
          kind: "waiting",
          condition: "rateLimited",
          namespace: "default",
          work: "a",
          firstAt: iso(0),
          lastAt: iso(4),
          count: 1,
          countIsExact: true,
          jobId: "bad-0",
          message: "bad-0 threw RateLimitError 3 times in a row",
        },
      ]);
      provider.refuses = () => false;
      await runUntil(8);
      expect(await scheduler.job("bad-0")).toMatchObject({ status: "succeeded", attempts: 1 });
      expect(await attention()).toEqual([]);
    });

    it("holds back its ordered group, and needs attention until it is cancelled", async () => {
      const { add, runUntil, sent, attention, scheduler } = await setUp(make, {
        definition: { ordered: true },
        scope: "group",
      });
      await add("bad", 1, { group: "g" });
      await add("good", 3, { group: "g" });
      await runUntil(16);
      expect([sent, await attention()]).toMatchObject([[], [{ jobId: "bad-0" }]]);
      await scheduler.cancel("bad-0");
      await runUntil(18);
      expect([sent, await attention()]).toEqual([["good-0", "good-1", "good-2"], []]);
    });

    it.each(["promote", "reschedule"] as const)("keeps its count through %s", async (call) => {
      const { add, runUntil, attention, scheduler } = await setUp(make);
      await add("bad", 1);
      await runUntil(4);
      if (call === "promote") await scheduler.promote("bad-0");
      else await scheduler.reschedule("bad-0", { delaySeconds: 0 });
      await runUntil(6);
      expect(await attention()).toMatchObject([{ message: expect.stringContaining("4 times") }]);
    });

    it("starts its count again after another error", async () => {
      let runs = 0;
      const { add, runUntil, attention, refusedAt } = await setUp(make, {
        run: (_, call) => (++runs === 3 ? Promise.reject(new Error("down")) : call()),
      });
      await add("bad", 1, { backoffLimit: 1 });
      await runUntil(6);
      expect([refusedAt, await attention()]).toEqual([[0, 2, 4, 6], []]);
    });
  });

  describe(`Jobs that are refused now and then, on ${name}`, () => {
    /** A provider that accepts this many calls between two refusals. */
    function quotaOf(calls: number): () => boolean {
      let count = 0;
      return () => ++count % (calls + 1) === 0;
    }

    it("keep their order, and need no attention", async () => {
      const { add, runUntil, attention, provider, sent } = await setUp(make);
      provider.refuses = quotaOf(3);
      await add("good", OTHERS);
      for (let at = 0; at <= 6 * PAUSE; at += PAUSE) {
        await runUntil(at);
        expect(await attention()).toEqual([]);
      }
      expect(sent).toEqual(Array.from({ length: OTHERS }, (_, i) => `good-${i}`));
    });

    it("all run if each pause refuses most slots, and are one item at most", async () => {
      const { add, runUntil, attention, provider, sent } = await setUp(make, { slots: 10 });
      await add("good", 2 * OTHERS);
      // Two calls for each pause would need 20 pauses.
      for (let pauses = 0; pauses < 25; pauses += 1) {
        let calls = 0;
        provider.refuses = () => ++calls > 2;
        await runUntil(pauses * PAUSE);
        expect((await attention()).length).toBeLessThanOrEqual(1);
      }
      expect([sent.length, await attention()]).toEqual([2 * OTHERS, []]);
    });

    it("keep their place while each run finishes a step", async () => {
      const { add, runUntil, attention, provider, sent } = await setUp(make, {
        async run({ step }, call) {
          for (let page = 0; page < 6; page += 1) await step(`page-${page}`, call);
        },
      });
      provider.refuses = quotaOf(1);
      await add("good", 2);
      await runUntil(4 * PAUSE);
      expect([sent, await attention()]).toEqual([Array(5).fill("good-0"), []]);
    });
  });
}
