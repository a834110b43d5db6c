import { describe, expect, it } from "vitest";
import { serverUrl } from "../postgres-fixture.ts";
import { cluster, WAIT } from "./cluster.ts";

const request = (input: string, maxSeconds = 60) => ({
  input,
  group: "g",
  debounce: { key: "stock", seconds: maxSeconds, maxSeconds },
});

/** A queue whose waiting Job, `old`, is past its maxSeconds, but locked by an open transaction. */
async function overdue(prepare: (queue: ReturnType<typeof cluster>) => Promise<unknown>) {
  const queue = cluster({});
  await prepare(queue);
  const [job] = await queue.enqueue([request("old")]);
  const transaction = await queue.begin();
  await transaction.query(
    `update ${queue.schema}.jobs set created_at = created_at - 61000, due_at = due_at - 61000
      where id = $1`,
    [job?.id],
  );
  return { queue, transaction };
}

const withWorker = (queue: ReturnType<typeof cluster>) => queue.start(1);

describe.skipIf(!serverUrl)("a debounce key past its maxSeconds", () => {
  it("keeps running under overlapping transactions, with at most two Jobs waiting", async () => {
    const queue = cluster({});
    queue.finishAll();
    await queue.start(1);
    const clients = await Promise.all([queue.begin(), queue.begin(), queue.begin()]);
    const waiters = async (): Promise<number> => {
      const text = `select from pg_stat_activity
        where application_name = $1 and cardinality(pg_blocking_pids(pid)) > 0`;
      return (await queue.admin.query(text, [queue.schema])).rows.length;
    };
    let [sent, mostWaiting, isOver] = [0, 0, false];
    const loops = clients.map(async (client) => {
      while (!isOver) {
        const debounce = { key: "stock", seconds: 0.05, maxSeconds: 0.1 };
        await queue.enqueue([{ input: String(++sent), debounce }], client);
        // Commits only once the others queue for the lock.
        await expect.poll(async () => isOver || (await waiters()) >= 2, WAIT).toBe(true);
        mostWaiting = Math.max(mostWaiting, await queue.count("jobs where status = 'pending'"));
        await client.query("commit; begin");
      }
    });
    try {
      await expect.poll(() => queue.started.length, WAIT).toBeGreaterThanOrEqual(3);
    } finally {
      isOver = true;
      await Promise.all(loops);
    }
    expect(mostWaiting).toBeLessThanOrEqual(2);
  });

  it("leaves its Job to the workers, and later requests merge into one successor", async () => {
    const { queue, transaction } = await overdue(withWorker);
    const [next, same] = await queue.enqueue([request("next"), request("next")], transaction);
    expect([next?.isNew, same?.isNew, same?.id]).toEqual([true, false, next?.id]);
    // The successor is overdue at once, but cannot start before its predecessor.
    await transaction.query(
      `update ${queue.schema}.jobs set created_at = created_at - 1000 where id = $1`,
      [next?.id],
    );
    await queue.enqueue([request("between", 0.001)], transaction);
    await transaction.query("commit; begin");
    await queue.enqueue([request("newest", 0.001)], transaction);
    await expect.poll(queue.running, WAIT).toEqual(["old"]);
    await transaction.query("commit");
    queue.finishAll();
    await queue.succeeded(2);
    expect([queue.started, await queue.count("jobs")]).toEqual([["old", "newest"], 2]);
  });

  it("keeps its key if the request is rolled back", async () => {
    const { queue, transaction } = await overdue(withWorker);
    await queue.enqueue([request("next")], transaction);
    await transaction.query("rollback");
    expect(await queue.enqueue([request("again")])).toMatchObject([{ isNew: false }]);
    expect(await queue.count("jobs")).toBe(1);
  });

  const listWorker = (works: string, expiresAt: number) => (queue: ReturnType<typeof cluster>) =>
    queue.client
      .workers()
      .then(() =>
        queue.admin.query(
          `insert into ${queue.schema}.workers values ('w', 'host', 1, $1, 1, 0, 0, $2)`,
          [works, expiresAt],
        ),
      );
  const pause = (group?: string) => (queue: ReturnType<typeof cluster>) =>
    queue.start(1).then(() => queue.client.pauseWork("task", group ? { group } : {}));
  const runPredecessor = async (queue: ReturnType<typeof cluster>) => {
    await queue.start(1);
    await queue.enqueue([{ input: "first", debounce: { key: "stock", seconds: 0 } }]);
    await expect.poll(queue.running, WAIT).toEqual(["first"]);
  };

  it.each([
    ["merges while its handler is paused", pause(), false],
    ["merges while its group is paused", pause("g"), false],
    ["merges while its predecessor runs", runPredecessor, false],
    ["merges while its only worker is dead", listWorker('["task"]', 1), false],
    ["merges while no worker has its handler", listWorker('["tasks"]', 2 ** 50), false],
    ["gets a successor while another group is paused", pause("other"), true],
  ])("%s", async (_, prepare, isNew) => {
    const { queue, transaction } = await overdue(prepare);
    expect(await queue.enqueue([request("new")], transaction)).toMatchObject([{ isNew }]);
    await transaction.query("commit");
    expect(await queue.count(`jobs where spec like '%"old"%'`)).toBe(Number(isNew));
  });
});
