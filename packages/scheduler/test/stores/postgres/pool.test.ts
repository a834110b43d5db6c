import { EventEmitter } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import type { JobRecord } from "../../../src/model/records.ts";
import { databaseClock } from "../../../src/stores/postgres/clock.ts";
import {
  connect,
  type PostgresClient,
  type PostgresPool,
} from "../../../src/stores/postgres/pool.ts";
import { pooledSessions } from "../../../src/stores/postgres/pooled-sessions.ts";
import { internalOf } from "../../../src/stores/store.ts";
import { postgresStore } from "../../support/internal-stores.ts";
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

/** A `query` method that gives each statement this result, or no response without one. */
const responding =
  (resultOf: () => object | undefined) =>
  ({ callback }: { callback?: (error: null, results: object[]) => void }) => {
    const result = resultOf();
    if (result === undefined) return new Promise(() => undefined);
    callback?.(null, Array(9).fill(result));
    return Promise.resolve(result);
  };

/** A client that only returns the time, an hour ahead of this process. */
class FakeClient extends EventEmitter {
  query = responding(() => ({ rows: [{ at: (Date.now() + HOUR) / 1000 }] }));
  release() {}
}

function poolOf(prepare: (client: FakeClient, checkOut: () => void) => void): PostgresPool {
  return {
    query: () => Promise.reject(new Error("unexpected query")),
    on: () => undefined,
    connect(callback) {
      const client = new FakeClient();
      prepare(client, () => callback(undefined, client as unknown as PostgresClient));
    },
  };
}

it("a connection that fails as it is checked out does not crash the process", async () => {
  const pool = poolOf((client, checkOut) => {
    checkOut();
    // Without a listener this throws, and nobody can catch it.
    client.emit("error", new Error("the server stops"));
  });
  expect(await connect(pool)).toBeInstanceOf(FakeClient);
});

it("the database clock is followed, without the time spent waiting for a client", async () => {
  const busyPool = poolOf((_, checkOut) => setTimeout(checkOut, 300));
  const clock = databaseClock(pooledSessions(busyPool, "mesh"), {
    isWorker: () => true,
    onJump() {},
  });
  onTestFinished(clock.stop);
  expect(clock.now()).toBe(Date.now());
  await clock.start();
  expect(Math.abs(clock.now() - Date.now() - HOUR)).toBeLessThanOrEqual(1);
});

it("leases are renewed although the listen connection stops responding", async () => {
  const row = { namespace: "default", id: "one", there: true, step: 1, at: Date.now() / 1000 };
  let isSilent = false;
  const respond = async () => ({ rows: [row] });
  const pool: PostgresPool = {
    query: respond,
    on: () => undefined,
    connect(callback) {
      const client = new FakeClient();
      const isOld = !isSilent;
      client.query = responding(() => (isSilent && isOld ? undefined : { rows: [row] }));
      callback(undefined, client as unknown as PostgresClient);
    },
  };
  const store = internalOf(await storeOnVirtualTime(pool));
  await store.open();
  onTestFinished(store.onNews(() => undefined));
  await sleep(20);
  isSilent = true;
  const job = { namespace: "default", id: "one", version: 1 } as JobRecord;
  expect(await store.keepJobs([job], 30_000)).toEqual([{ namespace: "default", id: "one" }]);
});

it("a transaction that the server rolls back without an error is rejected", async () => {
  const pool = poolOf((client, checkOut) => {
    client.query = responding(() => ({ rows: [], command: "ROLLBACK" }));
    checkOut();
  });
  await expect(postgresStore(pool).database?.transact(async () => 1)).rejects.toThrow(
    /rolled back/,
  );
});
