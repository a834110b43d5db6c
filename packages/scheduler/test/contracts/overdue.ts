import type { Attention, Strips } from "@mesh/views";
import { describe, expect, it } from "vitest";
import { hang, type MakeStore, START, serviceOn } from "../support/dashboard.ts";
import { waitUntil } from "../support/time.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const iso = (at: number): string => new Date(at).toISOString();
const jobTemplate = { work: "invoice" };
const HOURLY = { name: "invoices", schedule: "0 * * * *", jobTemplate };

/** A service whose schedules were last decided at `START`. */
async function decided(make: MakeStore, schedules: readonly object[] = [{}]) {
  const service = await serviceOn(make, { work: { invoice() {} } });
  const { scheduler, get, send, clock } = service;
  for (const more of schedules) await scheduler.apply({ ...HOURLY, ...more });
  await scheduler.runDue();
  const marks = async () => {
    const [{ uid = "" } = {}] = await scheduler.schedules();
    const span = { from: iso(START), to: iso(clock.now + HOUR) };
    const strips: Strips = await get("strips", { uid, ...span });
    return strips[uid]?.filter(({ isOverdue }) => isOverdue) ?? [];
  };
  const items = async (): Promise<readonly Attention[]> =>
    (await get("attention")).filter(({ condition }: Attention) => condition === "overdue");
  const seconds = async (): Promise<number> => {
    const text = await (await send("GET", "metrics")).text();
    return Number(text.match(/^mesh_schedules_overdue_seconds (.+)$/m)?.[1]);
  };
  const signs = async () => [(await items()).length, (await marks()).length, await seconds()];
  return { ...service, items, marks, seconds, signs };
}

const SILENT = [0, 0, 0];

export function overdueContract(name: string, make: MakeStore): void {
  describe(`an overdue schedule on ${name}`, () => {
    it("needs attention, is marked and is measured until a scheduler decides it", async () => {
      const { scheduler, clock, get, marks, seconds, signs } = await decided(make);
      clock.now += 6 * HOUR;
      expect(await get("attention")).toMatchObject([
        { kind: "problem", condition: "overdue", schedule: "invoices", firstAt: iso(START + HOUR) },
      ]);
      expect((await marks()).map(({ kind, firstAt, count }) => [kind, firstAt, count])).toEqual(
        [1, 2, 3, 4, 5, 6].map((hours) => ["expire", START + hours * HOUR, 1]),
      );
      expect(await seconds()).toBe(5 * 3600);
      await scheduler.runDue();
      expect(await signs()).toEqual(SILENT);
    });

    it("is explained without a run that nobody has created", async () => {
      const { scheduler, clock } = await decided(make, [{ schedule: "* * * * *" }]);
      clock.now += 6 * HOUR;
      const text = await scheduler.why("invoices");
      expect(text).toMatch(/^it is overdue, because no scheduler/);
      expect(text).toContain("would create invoices-202610131201");
      expect(text).not.toContain("created");
      // The second is beyond the occurrences that one decision covers.
      for (const at of ["2026-10-13T12:01Z", "2026-10-13T17:00Z"]) {
        expect(await scheduler.why("invoices", { at })).toBe(
          `${at}: it is overdue, because no scheduler has evaluated it`,
        );
      }
    });

    it("is none between the calls of a runDue that comes every 15 minutes", async () => {
      const { scheduler, clock, signs } = await decided(make, [{ schedule: "* * * * *" }]);
      for (let call = 0; call < 2; call += 1) {
        clock.now += 15 * MINUTE;
        expect(await signs()).toEqual(SILENT);
        await scheduler.runDue();
      }
      clock.now += 21 * MINUTE - 1;
      expect(await signs()).toEqual(SILENT);
      clock.now += 1;
      expect(await signs()).toEqual([1, 21, 20 * 60]);
    });

    it.each(["suspend", "remove"] as const)("is none after %s", async (call) => {
      const { scheduler, clock, signs } = await decided(make, [{}, { name: "z", suspended: true }]);
      await scheduler[call]("invoices");
      clock.now += 100 * 24 * HOUR;
      expect(await signs()).toEqual(SILENT);
    });

    it("is none before its first occurrence, even if no scheduler has ever run", async () => {
      const { scheduler, clock, signs } = await decided(make, []);
      await scheduler.apply({ ...HOURLY, schedule: "0 0 * * *" });
      clock.now += 12 * HOUR;
      expect(await signs()).toEqual(SILENT);
      clock.now += HOUR;
      expect(await signs()).toEqual([1, 1, 3600]);
    });

    it("is none during a pause, and counts from its end", async () => {
      const { scheduler, clock, signs, seconds } = await decided(make);
      await scheduler.suspendAll({ until: iso(START + 6 * HOUR) });
      for (const ms of [5 * HOUR, 6 * HOUR + 19 * MINUTE]) {
        clock.now = START + ms;
        expect(await signs()).toEqual(SILENT);
      }
      clock.now = START + 7 * HOUR;
      expect(await seconds()).toBe(3600);
    });

    it("is none while it waits for its run to end", async () => {
      const policy = { schedule: "* * * * *", concurrencyPolicy: "Queue" };
      const { connect, clock, signs } = await decided(make, [policy]);
      const worker = connect({ work: { invoice: hang } });
      clock.now += 2 * MINUTE;
      await worker.start();
      await waitUntil(async () => (await worker.schedules())[0]?.waitsForRun === true);
      clock.now += 30 * MINUTE;
      expect(await signs()).toEqual(SILENT);
    });

    it("has the fields by which the keys of one name fold", async () => {
      const { clock, items } = await decided(make, [{ key: "acme" }, { key: "globex" }]);
      clock.now += 2 * HOUR;
      const found = await items();
      expect(found.map(({ scheduleKey }) => scheduleKey).sort()).toEqual(["acme", "globex"]);
      const shared = { scheduleName: "invoices", message: "no scheduler has evaluated it" };
      expect(found).toMatchObject([shared, shared]);
    });

    it("has marks up to now, of which only the first 1000 occurrences are counted", async () => {
      const { clock, marks } = await decided(make, [{ schedule: "* * * * *" }]);
      clock.now += 48 * HOUR;
      const found = await marks();
      expect(found.reduce((sum, { count }) => sum + count, 0)).toBe(1_000);
      expect(found.at(-1)).toMatchObject({ lastAt: clock.now, countIsExact: false });
    });

    it("is one of at most 1000 that are listed", async () => {
      const { scheduler, clock, items } = await decided(make, []);
      const keys = Array.from({ length: 1_100 }, (_, i) => ({ ...HOURLY, key: `k${i}` }));
      await scheduler.sync(keys, { owner: "billing" });
      clock.now += 2 * HOUR;
      const found = await items();
      expect(found).toHaveLength(1_000);
      expect(found[0]).toMatchObject({ hasUnlistedKeys: true });
    });
  });
}
