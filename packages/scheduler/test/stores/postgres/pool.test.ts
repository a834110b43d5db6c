import { EventEmitter } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import type { JobRecord } from "../../../src/model/records.ts";
import { postgresStore } from "../../../src/postgres.ts";
import { pooledCalls } from "../../../src/stores/postgres/calls.ts";
import { databaseClock } from "../../../src/stores/postgres/clock.ts";
import {
  connect,
  type PostgresClient,
  type PostgresPool,
} from "../../../src/stores/postgres/pool.ts";
import { useVirtualTime } from "../../support/virtual-time.ts";

useVirtualTime();

/** The store captures its timers on load, so this loads a copy that has the fake ones. */
async function storeOnVirtualTime(pool: PostgresPool) {
  vi.resetModules();
  onTestFinished(() => void vi.resetModules());
  const copy = await import("../../../src/postgres.ts");
  return copy.postgresStore(pool);
}

const HOUR = 3_600_000;

/** A client that only tells the time, an hour ahead of this process. */
class Teller extends EventEmitter {
  async query(): Promise<{ rows: unknown[]; command?: string }> {
    return { rows: [{ at: (Date.now() + HOUR) / 1000 }] };
  }
  release() {}
}

function poolOf(hand: (client: Teller, over: () => void) => void): PostgresPool {
  return {
    query: () => Promise.reject(new Error("is not asked")),
    on: () => undefined,
    connect(callback) {
      const client = new Teller();
      hand(client, () => callback(undefined, client as unknown as PostgresClient));
    },
  };
}

it("a connection that breaks in the moment in which it is handed over ends no process", async () => {
  const pool = poolOf((client, over) => {
    over();
    // Without a listener this throws, and nobody can catch it.
    client.emit("error", new Error("the server stops"));
  });
  expect(await connect(pool)).toBeInstanceOf(Teller);
});

it("the database's clock is followed, and waiting for a client is no part of it", async () => {
  const busyPool = poolOf((_, over) => setTimeout(over, 300));
  const clock = databaseClock(pooledCalls(busyPool, "mesh"));
  onTestFinished(clock.stop);
  expect(clock.now()).toBe(Date.now());
  await clock.start();
  expect(Math.abs(clock.now() - Date.now() - HOUR)).toBeLessThanOrEqual(1);
});

it("leases are kept although the connection for news is gone without a word", async () => {
  const row = { namespace: "default", id: "one", there: true, step: 1, at: Date.now() / 1000 };
  let isSilent = false;
  const answer = async () => ({ rows: [row] });
  const pool: PostgresPool = {
    query: answer,
    on: () => undefined,
    connect(callback) {
      const client = new Teller();
      const isOld = !isSilent;
      client.query = () => (isSilent && isOld ? new Promise(() => undefined) : answer());
      callback(undefined, client as unknown as PostgresClient);
    },
  };
  const store = await storeOnVirtualTime(pool);
  await store.open();
  onTestFinished(store.onNews(() => undefined));
  await sleep(20);
  isSilent = true;
  const job = { namespace: "default", id: "one", version: 1 } as JobRecord;
  expect(await store.keepJobs([job], 30_000)).toEqual([{ namespace: "default", id: "one" }]);
});

it("a transaction that the server undoes although nothing failed is no success", async () => {
  const undone = poolOf((client, over) => {
    client.query = async () => ({ rows: [], command: "ROLLBACK" });
    over();
  });
  await expect(postgresStore(undone).database?.transact(async () => 1)).rejects.toThrow(
    /rolled back/,
  );
});
