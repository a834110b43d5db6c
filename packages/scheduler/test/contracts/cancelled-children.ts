import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import type { Exchange } from "../../src/stores/exchange.ts";
import { reserveJobs } from "../support/claims.ts";
import { intercept } from "../support/intercept.ts";
import { gate, started } from "../support/started.ts";
import { waitUntil } from "../support/time.ts";
import type { StoreUnderTest } from "./jobs.ts";

const parentOf =
  (count: number) =>
  ({ children }: HandlerContext) =>
    children(
      "parts",
      Array.from({ length: count }, (_, input) => ({ work: "part", id: `part-${input}`, input })),
    );

/** A cancellation that meets children whose results are not stored yet. It needs real time. */
export function cancelledChildrenContract(
  name: string,
  make: () => Promise<Omit<StoreUnderTest, "transact">>,
): void {
  async function open() {
    const under = await make();
    onTestFinished(() => under.end());
    const client = createScheduler({ store: under.store, onEvent() {} });
    onTestFinished(() => client.stop());
    return { store: under.store, client };
  }

  describe(`cancelled children on ${name}`, { timeout: 120_000 }, () => {
    it.each(["a failure", "cancel", "cancelMany"])(
      "return once each, if their parent is retried right after %s",
      async (cause) => {
        const COUNT = 10_000;
        const { store, client } = await open();
        const returned: unknown[] = [];
        const [reached, failed] = [gate(), gate()];
        let isDown = cause === "a failure";
        const part = async ({ input }: HandlerContext) => {
          await sleep(1);
          if (input === 1_500) reached.open();
          if (input === 1_500 && isDown) throw new Error("down");
          returned.push(input);
        };
        const { scheduler } = await started(
          { root: { handler: parentOf(COUNT) }, part },
          {
            store,
            onEvent: (event) =>
              event.type === "job.failed" && event.jobId === "root" && failed.open(),
          },
        );
        await client.enqueue({ work: "root", id: "root" });
        await reached.opened;
        if (cause === "cancel") await client.cancel(`part-${COUNT - 1}`);
        if (cause === "cancelMany") await client.cancelMany({ work: "part" });
        await failed.opened;
        isDown = false;
        await scheduler.retry("root");
        const { status } = await client.waitFor("root", { timeoutSeconds: 100 });
        expect([status, new Set(returned).size, returned.length]).toEqual([
          "succeeded",
          COUNT,
          COUNT,
        ]);
      },
    );

    it.each([
      ["is leased", 1, false],
      ["outlasts the wait for its reservation", 300, true],
    ])("succeed if the handler has returned, and its Job %s", async (_, count, isReserved) => {
      const { store, client } = await open();
      let id: string | undefined;
      const exchange: Exchange = async (request) => {
        const write = request.writes.find(
          ({ before }) =>
            before.work === "part" && isReserved === (before.reservedUntil !== undefined),
        );
        if (id === undefined && write !== undefined) {
          id = write.before.id;
          await client.cancel(id);
        }
        return store.exchange(request);
      };
      const successes: string[] = [];
      const part = {
        handler: ({ signal, input }: HandlerContext) => (signal.aborted ? "aborted" : input),
        onSucceeded: (job: { id: string }) => void successes.push(job.id),
      };
      const root = ({ children }: HandlerContext) =>
        children(
          "parts",
          Array.from({ length: count }, () => ({ work: "part", input: "done" })),
          { onFailure: "Continue" },
        );
      const { events } = await started({ root, part }, { store: intercept(store, { exchange }) });
      await client.enqueue({ work: "root" });
      await waitUntil(() => successes.length === count);
      expect(await client.job(id as string)).toMatchObject({ status: "succeeded", result: "done" });
      expect((await client.counts()).part).toMatchObject({ succeeded: count, cancelled: 0 });
      expect(events.filter((one) => one.jobId === id).map(({ type }) => type)).toEqual([
        "job.succeeded",
      ]);
    });

    it.each([
      ["never reads its signal", "part-0", "succeeded"],
      ["returns after an abort", "part-0", "cancelled"],
      ["never reads its signal", "alone", "cancelled"],
    ])("if a handler %s, the Job %s is then %s", async (kind, id, status) => {
      const { store, client } = await open();
      const part = async (context: HandlerContext) => {
        const aborted = kind === "returns after an abort" && once(context.signal, "abort");
        await client.cancel(id);
        await aborted;
      };
      const { scheduler } = await started({ root: { handler: parentOf(1) }, part }, { store });
      await client.enqueue(id === "alone" ? { work: "part", id } : { work: "root" });
      await waitUntil(async () => /succeeded|cancelled/.test(`${(await client.job(id))?.status}`));
      await scheduler.stop();
      expect((await client.job(id))?.status).toBe(status);
    });

    it("are cancelled behind, and then despite, the reservations of a lost worker", async () => {
      const { store, client } = await open();
      const { scheduler } = await started({ root: { handler: parentOf(700) } }, { store });
      await client.enqueue({ work: "root", id: "root" });
      await waitUntil(async () => (await client.counts()).part?.pending === 700);
      const request = { works: ["part"], worker: "lost", limit: 600, leaseMs: 3_600_000 };
      expect(await reserveJobs(store, request)).toHaveLength(600);
      const order: unknown[] = [];
      await scheduler.stop();
      await client.cancel("root");
      await started(
        { other() {} },
        { store, onEvent: (event) => event.type === "job.cancelled" && order.push(event.jobId) },
      );
      await waitUntil(() => order.length === 700);
      expect(order.slice(0, 100).sort()).toEqual(
        Array.from({ length: 100 }, (_, i) => `part-${600 + i}`),
      );
    });
  });
}
