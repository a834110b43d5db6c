// Exactly-once writes under chaos: each Job adds to a balance and calls `complete` in the same
// transaction, with no idempotency key.

import { setTimeout as sleep } from "node:timers/promises";
import type { JobContext, JobHandlers } from "@mesh/scheduler";
import { queuedFrom } from "../src/model/phase.ts";
import type { InternalStore } from "../src/stores/store.ts";

type Place =
  | { readonly kind: "sqlite"; readonly file: string }
  | { readonly kind: "postgres"; readonly url: string; readonly schema: string };

interface Tables {
  read(text: string): Promise<readonly Record<string, unknown>[]>;
  table(name: string): string;
}

/** Runs `text` and then `complete` in one transaction on the service's own connection. */
type Transact = (
  text: string,
  complete: (transaction: unknown) => Promise<unknown>,
) => Promise<void>;

const balanceOf = (place: Place): string =>
  place.kind === "sqlite" ? "mesh_balance" : `${place.schema}.balance`;

export async function createBalance(place: Place, { read }: Tables): Promise<void> {
  if (place.kind === "postgres") await read(`create schema if not exists ${place.schema}`);
  await read(`create table ${balanceOf(place)} as select 0 as cents`);
}

/** The handler `credit`. A fifth of its attempts lose their lease, and carry on regardless. */
export async function creditHandler(
  place: Place,
  store: InternalStore,
  {
    random,
    note,
  }: { random: { happens(probability: number): boolean }; note(entry: object): void },
): Promise<JobHandlers> {
  const transact = await (place.kind === "sqlite" ? onSqlite(place.file) : onPostgres(place.url));
  const loseLease = async (id: string): Promise<void> => {
    const [before] = await store.loadJobs([{ namespace: "default", id }]);
    if (before?.status !== "running") return;
    const waiting = {
      status: "pending",
      worker: undefined,
      claimedAt: undefined,
      ...queuedFrom(store.now()),
    };
    await store.saveJobs([
      { before, next: { ...before, ...waiting, version: before.version + 1 } },
    ]);
    note({ type: "leaseTaken" });
  };
  const handler = async ({ runId, input, complete }: JobContext<number>): Promise<void> => {
    if (random.happens(0.2)) await loseLease(runId);
    await sleep(20);
    await transact(`update ${balanceOf(place)} set cents = cents + ${input}`, (transaction) =>
      complete({ transaction }),
    );
    // A kill or an error after the commit must not repeat the write.
    await sleep(20);
    if (random.happens(0.1)) throw new Error("random failure");
  };
  const defaults = {
    backoffLimit: 1_000,
    backoff: { kind: "Constant", delaySeconds: 0.2 },
  } as const;
  return { credit: { handler, defaults } };
}

/** The broken law, if the balance is not the sum of all stored Jobs. */
export async function wrongBalance({ read, table }: Tables): Promise<readonly string[]> {
  const jobs = await read(`select spec from ${table("jobs")} where work = 'credit'`);
  const expected = jobs.reduce((sum, { spec }) => sum + JSON.parse(spec as string).input, 0);
  const [row] = await read(`select cents from ${table("balance")}`);
  if (expected > 0 && row?.cents === expected) return [];
  return [`the balance is ${row?.cents}, but ${jobs.length} Jobs add up to ${expected}`];
}

async function onPostgres(connectionString: string): Promise<Transact> {
  const { default: pg } = await import("pg");
  const ignore = (): void => undefined;
  const pool = new pg.Pool({ connectionString, max: 2 });
  pool.on("error", ignore).on("connect", (client) => client.on("error", ignore));
  return async (text, complete) => {
    const client = await pool.connect();
    try {
      await client.query(`begin; ${text}`);
      await complete(client);
      await client.query("commit");
    } finally {
      await client.query("rollback").then(
        () => client.release(),
        () => client.release(true),
      );
    }
  };
}

async function onSqlite(file: string): Promise<Transact> {
  const { DatabaseSync } = await import("node:sqlite");
  const database = new DatabaseSync(file, { timeout: 30_000 });
  return async (text, complete) => {
    database.exec("begin immediate");
    try {
      database.exec(text);
      await complete(database);
      database.exec("commit");
    } finally {
      if (database.isTransaction) database.exec("rollback");
    }
  };
}
