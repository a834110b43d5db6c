import { describe, expect, it } from "vitest";
import { serverUrl } from "../postgres-fixture.ts";
import { cluster, WAIT } from "./cluster.ts";

const KINDS = {
  unique: (key: string) => ({ unique: key }),
  debounce: (key: string) => ({ debounce: { key, seconds: 60 } }),
  id: (key: string) => ({ id: key }),
};
const kinds = Object.keys(KINDS) as (keyof typeof KINDS)[];

describe.skipIf(!serverUrl)("keys in open transactions", () => {
  it.each(kinds.flatMap((kind) => [1, 60].map((keys) => [kind, keys] as const)))(
    "60 enqueues that wait for a locked %s (%i of them) delay no other",
    async (kind, keys) => {
      const queue = cluster({});
      const locked = Array.from({ length: 60 }, (_, i) => KINDS[kind](`key-${i % keys}`));
      const transaction = await queue.begin();
      await queue.enqueue(locked, transaction);
      const add = (fields: object) => queue.client.enqueue({ work: "task", ...fields });
      let ended = 0;
      const waiting = locked.map((fields) => add(fields).finally(() => ended++));
      for (const key of ["first", "second"]) {
        const others = await Promise.all([{}, ...kinds.map((one) => KINDS[one](key))].map(add));
        expect(others.map(({ isNew }) => isNew)).toEqual([true, true, true, true]);
      }
      expect(ended).toBe(0);
      await transaction.query("commit");
      expect((await Promise.all(waiting)).filter(({ isNew }) => isNew)).toEqual([]);
    },
  );

  // Each list is stopped halfway by a third transaction, and gets there by another route.
  it.each(["unique", "debounce"] as const)(
    "two lists of %s keys do not deadlock when a worker frees a key between them",
    async (kind) => {
      const queue = cluster({});
      const [a, b, c] = ["a", "b", "c"].map((key): object => KINDS[kind](key)) as [
        object,
        object,
        object,
      ];
      const [first, second, third] = await Promise.all([1, 2, 3].map(queue.begin));
      const waiters = async () => {
        const text = `select from pg_stat_activity
          where wait_event_type = 'Lock' and application_name = '${queue.schema}'`;
        return (await queue.admin.query(text)).rowCount;
      };
      const [holder] = await queue.enqueue([a]);
      await queue.enqueue([c], third);
      const one = queue.enqueue([a, b, c], first).then(() => first?.query("commit"));
      await expect.poll(waiters, WAIT).toBe(1);
      await queue.client.cancel(holder?.id as string);
      const other = queue.enqueue([a, b], second).then(() => second?.query("commit"));
      await expect.poll(waiters, WAIT).toBe(2);
      await third?.query("rollback");
      await Promise.all([one, other]);
      expect(await queue.count("jobs where status = 'pending'")).toBe(3);
      expect(await queue.count("key_locks")).toBe(0);
    },
  );

  it.each([
    ["a debounce request", "debounced"],
    ["a debounce request in a savepoint", "debounced"],
    ["a cancellation", "noWorker"],
  ])("whyJob names the open transaction that holds %s", async (call, reason) => {
    const queue = cluster({});
    const isCancel = call === "a cancellation";
    const request = isCancel ? {} : { debounce: { key: "k", seconds: 0 } };
    const id = (await queue.enqueue([request]))[0]?.id as string;
    const whyJob = () => queue.client.whyJob(id);
    await expect.poll(whyJob, WAIT).toMatchObject({ reason: "noWorker" });
    const before = await whyJob();
    const transaction = await queue.begin();
    if (call.endsWith("savepoint")) await transaction.query("savepoint inner_part");
    await (isCancel
      ? queue.client.cancel(id, { transaction })
      : queue.enqueue([request], transaction));
    if (call.endsWith("savepoint")) await transaction.query("release inner_part");
    const message = expect.stringContaining("an open transaction has locked it");
    expect(await whyJob()).toEqual({ reason, message });
    await transaction.query("rollback");
    expect(await whyJob()).toEqual(before);
  });

  it("the id of an expired Job is taken again in the caller's transaction", async () => {
    const queue = cluster({});
    const job = { id: "x", ttlSecondsAfterFinished: 0 };
    await queue.enqueue([job]);
    await queue.admin.query(`update ${queue.schema}.jobs set status = 'succeeded',
      due_at = null, worker = 'w', claimed_at = created_at, ended_at = created_at, wake_at = 1`);
    const transaction = await queue.begin();
    expect(await queue.enqueue([job], transaction)).toMatchObject([{ isNew: true }]);
    await transaction.query("rollback");
    expect(await queue.count("jobs where status = 'pending'")).toBe(0);
  });
});
