import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { serverUrl } from "../postgres-fixture.ts";
import { cluster, WAIT } from "./cluster.ts";

const edit = (input: string, key = "page", seconds = 0.005) => ({
  input,
  debounce: { key, seconds },
});

describe.skipIf(!serverUrl)("debounce across stores", () => {
  it("requests during a run make one successor, which has the newest input and waits", async () => {
    const queue = cluster({});
    await queue.start(3);
    await queue.enqueue([edit("first")]);
    await queue.expectRunning("first");
    await Promise.all(Array.from({ length: 20 }, () => queue.enqueue([edit("between")])));
    await queue.enqueue([edit("newest")]);
    await queue.expectRunning("first");
    queue.finish("first");
    await queue.expectRunning("newest");
    expect(await queue.count("jobs")).toBe(2);
  });

  it("a request that races with the claim is not lost", async () => {
    const queue = cluster({});
    queue.finishAll();
    await queue.start(3);
    const keys = Array.from({ length: 60 }, (_, i) => `key${i}`);
    for (const [i, key] of keys.entries()) {
      await queue.enqueue([edit(`${key} old`, key)]);
      await sleep(i % 20);
      await queue.enqueue([edit(`${key} new`, key)]);
    }
    await queue.succeeded(await queue.count("jobs"));
    const lastRuns = keys.map((key) =>
      queue.started.findLast((name) => name.startsWith(`${key} `)),
    );
    expect(lastRuns).toEqual(keys.map((key) => `${key} new`));
  });

  it.each([
    ["succeeds", undefined],
    ["fails", new Error("again")],
  ])("a successor waits until the last retry of its predecessor %s", async (_, outcome) => {
    const queue = cluster({});
    await queue.start(3);
    const backoff = { kind: "Constant", delaySeconds: 1 } as const;
    await queue.enqueue([{ ...edit("first"), backoffLimit: 1, backoff }]);
    await queue.expectRunning("first");
    await queue.enqueue([edit("during the run")]);
    queue.finish("first", new Error("once"));
    await expect.poll(() => queue.count("jobs where history is not null"), WAIT).toBe(1);
    await queue.enqueue([edit("during the backoff")]);
    await queue.expectRunning("first");
    queue.finish("first", outcome);
    await queue.expectRunning("during the backoff");
    expect(await queue.count("jobs")).toBe(2);
  });

  it("maxSeconds starts a run although the requests never stop", async () => {
    const queue = cluster({});
    await queue.start(2);
    const debounce = { key: "page", seconds: 0.4, maxSeconds: 0.6 };
    const request = () => queue.enqueue([{ input: "edit", debounce }]).then(queue.running);
    await expect.poll(request, WAIT).toEqual(["edit"]);
  });

  it.each([
    ["commit", "new"],
    ["rollback", "old"],
  ])(
    "a request in an open transaction blocks no other key, and a %s runs the %s input",
    async (end, input) => {
      const queue = cluster({});
      await queue.enqueue([edit("old")]);
      const transaction = await queue.begin();
      await queue.enqueue([edit("new")], transaction);
      queue.finishAll();
      await queue.start(2);
      await queue.enqueue([edit("other", "another page")]);
      await expect.poll(() => queue.started, WAIT).toContain("other");
      await transaction.query(end);
      await queue.succeeded(await queue.count("jobs"));
      expect(queue.started.findLast((name) => name !== "other")).toBe(input);
    },
  );

  it("a successor that commits after its predecessor has ended still starts", async () => {
    const queue = cluster({});
    await queue.start(2);
    await queue.enqueue([edit("first")]);
    await queue.expectRunning("first");
    const transaction = await queue.begin();
    await queue.enqueue([edit("late")], transaction);
    queue.finish("first");
    await queue.succeeded(1);
    await transaction.query("commit");
    await queue.expectRunning("late");
  });

  it("an attempt that succeeds after losing its lease starts no successor beside its retry", async () => {
    const queue = cluster({});
    await queue.enqueue([edit("first")]);
    await queue.start(1, { leaseSeconds: 600 });
    await queue.expectRunning("first");
    // The first upkeep of a worker would renew this lease.
    await expect.poll(() => queue.count("sweeps"), WAIT).toBe(1);
    await queue.admin.query(`update ${queue.schema}.jobs set lease_expires_at = 1`);
    await queue.start(1);
    await queue.expectRunning("first", "first");
    await queue.enqueue([edit("next")]);
    queue.finish("first");
    await queue.expectRunning("first");
    queue.finish("first");
    await queue.expectRunning("next");
  });

  it("a unique key, unlike a debounce key, stays taken while its Job runs", async () => {
    const queue = cluster({});
    await queue.start(2);
    const request = (input: string) => queue.enqueue([{ input, unique: "report" }]);
    await Promise.all(Array.from({ length: 10 }, () => request("first")));
    await queue.expectRunning("first");
    expect(await request("second")).toMatchObject([{ isNew: false }]);
    queue.finish("first");
    await queue.succeeded(1);
    await request("third");
    await queue.expectRunning("third");
  });
});
