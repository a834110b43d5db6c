import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext, PermanentError } from "../../src/index.ts";
import type { JobRecord } from "../../src/model/records.ts";
import type { SqlDatabase } from "../../src/stores/sql/base/dialect.ts";
import { listMethods } from "../../src/stores/sql/lists.ts";
import { databaseOf } from "../support/internal-stores.ts";
import type { MakeMeteredStore } from "./byte-bounds.ts";

/** More than one search or count examines. */
const MANY = 20_500;

const work = {
  succeed() {},
  fail(): never {
    throw new PermanentError("down");
  },
  wait: ({ receive }: HandlerContext) => receive("go", { timeoutSeconds: 86_400 }),
};

function setUp(metered: MakeMeteredStore) {
  const state = { now: Date.UTC(2027, 0, 1), rows: 0 };
  const received = (rows: readonly object[]): void => {
    state.rows += rows.length;
  };
  const store = metered(() => state.now, { sent() {}, received });
  const scheduler = createScheduler({ store, work, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  return {
    scheduler,
    state,
    database: databaseOf(store),
    /** Stores copies of a Job, which are newer than it. */
    async copy(id: string, count: number) {
      const [job] = (await store.loadJobs([{ namespace: "default", id }])) as [JobRecord];
      const copyOf = (_: unknown, i: number): JobRecord => ({
        ...job,
        id: `${id}-${i}`,
        createdAt: job.createdAt + 1 + (i >> 3),
      });
      await store.insertJobs(Array.from({ length: count }, copyOf));
      state.now += count;
    },
    /** The result of a call, which must read few rows. */
    async cheaply<T>(call: () => Promise<T>): Promise<T> {
      state.rows = 0;
      const result = await call();
      expect(state.rows).toBeLessThan(50);
      return result;
    },
  };
}

/** The lookups that a SQL database answers without returning the rows that it examines. */
export function lookupContract(name: string, metered: MakeMeteredStore): void {
  describe(`lookups on ${name}`, { timeout: 60_000 }, () => {
    it("finds an old unique Job, and counts a deletion, without reading the others", async () => {
      const { scheduler, copy, cheaply } = setUp(metered);
      await scheduler.enqueue({ work: "succeed", id: "keyed", unique: "k" });
      await scheduler.enqueue({ work: "succeed", id: "plain" });
      await scheduler.runDue();
      await copy("plain", MANY);
      expect(await cheaply(() => scheduler.jobs({ unique: "k" }))).toEqual({
        items: [expect.objectContaining({ id: "keyed" })],
      });
      const dryRun = (filter: object) =>
        cheaply(() => scheduler.deleteMany({ ...filter, dryRun: true }));
      expect(await dryRun({ unique: "k" })).toEqual({ count: 1 });
      expect(await dryRun({})).toEqual({ count: MANY + 2 });
    });

    it.each([
      ["retryMany", 101],
      ["deleteMany", 101],
      ["promoteMany", 101],
      ["cancelMany", 104],
    ] as const)("a dry run of %s reads only the Jobs that it may skip", async (call, count) => {
      const { scheduler, copy, cheaply } = setUp(metered);
      await scheduler.enqueueMany([
        { work: "fail", id: "failed" },
        { work: "fail", id: "needed", unique: "k" },
        { work: "succeed", id: "blocked", after: ["needed"] },
        { work: "succeed", id: "delayed", delaySeconds: 3_600 },
        { work: "wait", id: "waiting" },
      ]);
      await scheduler.runDue();
      await scheduler.enqueue({ work: "fail", id: "due", unique: "k" });
      await copy("failed", 100);
      await copy("delayed", 100);
      expect(await cheaply(() => scheduler[call]({ dryRun: true }))).toEqual({ count });
      if (call !== "cancelMany") expect(await scheduler[call]({})).toEqual({ count });
    });

    it("seeks a schedule's key in each namespace", async () => {
      const { scheduler, database } = setUp(metered);
      const each = { name: "s", everySeconds: 60, jobTemplate: { work: "succeed" } } as const;
      const list = Array.from({ length: 2_000 }, (_, i) => ({ ...each, key: `k${i}` }));
      await scheduler.sync(list, { owner: "app" });
      for (const namespace of ["a", "z"])
        await scheduler.apply({ ...each, key: "k7" }, { namespace });
      await scheduler.apply({ ...each, key: "k8" }, { namespace: "b" });
      const found = await scheduler.schedules({ name: "s", key: "k7" });
      expect(found.map(({ namespace }) => namespace)).toEqual(["a", "default", "z"]);

      if (database.isPostgres) await database.exec(`analyze ${database.table("schedules")}`, []);
      let plan = "";
      const explain: SqlDatabase["exec"] = async (text, values) => {
        const command = database.isPostgres ? "explain" : "explain query plan";
        plan = await planOf(database, `${command} ${text}`, values);
        return [];
      };
      const filter = { declaredName: "s", name: "s-k7", limit: 100 };
      await listMethods({ ...database, exec: explain }).listSchedules(filter);
      expect(plan).toMatch(/namespace=\? AND name=\?|Index Cond: .*\(namespace = .*\(name = /);
      expect(plan).toMatch(/SEARCH s .*\(uid=\?\)|Index Cond: \(uid = ANY/);
      expect(plan).not.toMatch(/SCAN [kns]\b|Seq Scan/);
    });
  });
}

/** SQLite's store returns the rows of a statement only if it looks like a query. */
async function planOf(
  database: SqlDatabase,
  text: string,
  values: readonly unknown[],
): Promise<string> {
  const rows = await database.exec(`${text} /* returning */`, values);
  return rows.map((row) => row.detail ?? row["QUERY PLAN"]).join("\n");
}
