import { describe, expect, it } from "vitest";
import type { JobContext, JobsPage, JobsQuery, Scheduler } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { serviceOn } from "../support/dashboard.ts";
import type { MakeMeteredStore } from "./byte-bounds.ts";

type Lister = Pick<Scheduler, "jobs">;

const namesOf = ({ items }: JobsPage): readonly string[] =>
  items.map(({ namespace, id }) => `${namespace}/${id}`);

/** The Jobs of the first page, and of all those that its cursor leads to. */
async function follow(scheduler: Lister, { offset, ...query }: JobsQuery): Promise<string[]> {
  let page = await scheduler.jobs({ ...query, offset });
  const names = [...namesOf(page)];
  while (page.cursor !== undefined) {
    page = await scheduler.jobs({ ...query, cursor: page.cursor });
    names.push(...namesOf(page));
  }
  return names;
}

const FILTERS: readonly JobsQuery[] = [
  {},
  { work: "mail" },
  { queue: "mail" },
  { namespace: "shop" },
  { group: "g1" },
  { status: "pending" },
  { status: "failed" },
  { status: "failed", since: "2026-10-13T12:00:02Z" },
  { until: "2026-10-13T12:00:02Z" },
  { isDue: false },
  { search: "needle" },
  { search: "ü" },
  { parent: "parent" },
  { unique: "key" },
  { unique: "key", status: "pending" },
  { unique: "key", status: "succeeded" },
  { unique: "key", work: "mail" },
];

/** The order, offset and progress of `jobs` on every store. */
export function pagingContract(name: string, metered: MakeMeteredStore): void {
  /** `onStatement` is told of each statement that a SQL store executes. */
  const make = (now: () => number, onStatement = (): void => {}): InternalStore =>
    metered(now, { sent: onStatement, received() {} });

  describe(`pages of jobs on ${name}`, { timeout: 120_000 }, () => {
    /** Several Jobs match each filter. Three handlers hold the key, with the newest Jobs. */
    async function withEveryKind(): Promise<Lister> {
      const work = {
        mail() {},
        sms() {},
        fax: () => Promise.reject(new Error("busy")),
        split: ({ children }: { children: CallableFunction }) =>
          children("parts", [{ work: "sms" }, { work: "sms" }, { work: "sms" }]),
      };
      const { scheduler, clock } = await serviceOn(make, { work });
      await scheduler.enqueue({ work: "split", id: "parent" });
      for (const n of [0, 1, 2, 3]) {
        const input = n === 2 ? "hay" : "needle ü";
        const jobs = ["mail", "sms", "fax"].map((work) => ({ work, input, unique: "key" }));
        const delaySeconds = n === 3 ? 3_600 : 0;
        await scheduler.enqueue({ work: "mail", id: `m${n}` }, { namespace: "shop" });
        for (const job of jobs) {
          await scheduler.enqueue({ ...job, group: `g${n % 2}`, delaySeconds });
          // The finished Jobs of a round share their creation time.
          if (n === 3) clock.now += 1;
        }
        await scheduler.runDue();
        clock.now += 1_000;
      }
      return scheduler;
    }

    it("an offset selects a part of the whole list, in either order and with any filter", async () => {
      const scheduler = await withEveryKind();
      for (const filter of FILTERS) {
        const newest = await follow(scheduler, filter);
        expect(newest.length, JSON.stringify(filter)).toBeGreaterThan(0);
        for (const order of [undefined, "newest", "oldest"] as const) {
          const all = order === "oldest" ? newest.toReversed() : newest;
          const what = JSON.stringify({ ...filter, order });
          expect(await follow(scheduler, { ...filter, order, limit: 2 }), what).toEqual(all);
          for (const offset of [0, 1, 2, 3, all.length - 1, all.length, all.length + 1]) {
            const query = { ...filter, order, offset, limit: 2 };
            const page = await scheduler.jobs(query);
            expect([namesOf(page), "cursor" in page, page.isPartial], `${what} ${offset}`).toEqual([
              all.slice(offset, offset + 2),
              offset + 2 < all.length,
              undefined,
            ]);
          }
          const rest = await follow(scheduler, { ...filter, order, offset: 1, limit: 1 });
          expect(rest, what).toEqual(all.slice(1));
        }
      }
    });

    it("an offset reaches 10 000, and its page is full although matches are rare", async () => {
      const { scheduler, enqueue } = await serviceOn(make);
      const idOf = (n: number): string => `j${String(n).padStart(5, "0")}`;
      const inputOf = (n: number): string => (n % 3_333 === 0 ? "ü" : "");
      await enqueue(10_003, (n) => ({ work: "mail", id: idOf(n), input: inputOf(n) }));
      const ids = async (query: JobsQuery) =>
        (await scheduler.jobs({ limit: 2, ...query })).items.map(({ id }) => id);
      expect(await ids({ offset: 10_000 })).toEqual([2, 1].map(idOf));
      expect(await ids({ offset: 10_000, order: "oldest" })).toEqual([10_000, 10_001].map(idOf));
      expect(await ids({ search: "ü" })).toEqual([9_999, 6_666].map(idOf));
      expect(await ids({ search: "ü", offset: 0 })).toEqual([9_999, 6_666].map(idOf));
      expect(await ids({ search: "ü", offset: 2 })).toEqual([3_333, 0].map(idOf));
    });

    it("a page is full however many reads it takes, but an HTTP request has a bound", async () => {
      const { scheduler, store, enqueue, get } = await serviceOn(make);
      await enqueue(80, (n) => ({ work: "mail", id: `j${n}` }));
      const all = await follow(scheduler, {});
      const manage = store.manage;
      const { scan } = manage;
      // As if each read reached its bound after one Job.
      manage.scan = (query) => scan.call(manage, { ...query, limit: 1 });
      const query = { offset: 70, limit: 5 };
      expect((await scheduler.jobs(query)).items).toHaveLength(5);
      expect(await follow(scheduler, query)).toEqual(all.slice(70));
      const first = await get("job-list");
      const rest = await get("job-list", { cursor: first.cursor });
      expect([first.items.length, first.isPartial, rest.items.length]).toEqual([50, true, 30]);
    });

    async function withReports(makeStore: (now: () => number) => InternalStore) {
      async function report({ input, progress, log }: JobContext<number>): Promise<void> {
        log("not progress");
        if (input % 3 !== 0) await progress(input === 1 ? 0 : { done: input });
      }
      const service = await serviceOn(makeStore, { work: { report } });
      const jobs = (from: number) =>
        Array.from({ length: 20 }, (_, n) => ({ work: "report", id: `j${n}`, input: from + n }));
      await service.scheduler.enqueueMany(jobs(0));
      await service.scheduler.enqueueMany(jobs(100), { namespace: "shop" });
      await service.scheduler.runDue();
      return service.scheduler;
    }

    it("includes the progress that job returns, in as many statements for any page", async () => {
      let statements = 0;
      const scheduler = await withReports((now) => make(now, () => void statements++));
      const costOf = async (limit: number): Promise<number> => {
        statements = 0;
        await scheduler.jobs({ limit, includeProgress: true });
        return statements;
      };
      expect(await costOf(40)).toBe(await costOf(1));
      const plain = await scheduler.jobs();
      const { items } = await scheduler.jobs({ includeProgress: true });
      expect(plain.items.filter((job) => "progress" in job)).toEqual([]);
      expect(items.filter((job) => "progress" in job)).toHaveLength(27);
      for (const [index, { progress, ...details }] of items.entries()) {
        const { id, namespace } = details;
        expect(details).toEqual(plain.items[index]);
        expect(progress).toEqual((await scheduler.job(id, { namespace }))?.progress);
      }
    });
  });
}
