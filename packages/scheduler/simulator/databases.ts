import { randomUUID } from "node:crypto";
import { DatabaseSync } from "node:sqlite";
import pg from "pg";
import { waitAtMost } from "../src/runtime/clock.ts";
import type { Row } from "../src/stores/database.ts";
import type { SqlStore } from "../src/stores/sql/store.ts";
import type { InternalStore } from "../src/stores/store.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { type Program, startProcess } from "./process.ts";
import type { Timeline } from "./timeline.ts";

// The databases that a scenario can run on.

export interface Database {
  /** An open store for one machine. */
  connect(): Promise<InternalStore>;
  /** Makes the timeline wait for a request. */
  track<T>(request: Promise<T>): Promise<T>;
  /** Absent where callers have no transactions. */
  readonly begin?: () => Promise<Transaction>;
  /**
   * Waits, and returns the rows inserted or updated meanwhile, by table. Call it once.
   * Deletions do not count, because expired rows are deleted at any time, but only once.
   */
  countWrites(ms: number): Promise<Record<string, number>>;
  close(): Promise<void>;
}

export interface Transaction {
  readonly client: unknown;
  commit(): Promise<void>;
  /** Closes the connection, as a crash would. Does nothing after a commit. */
  rollBack(): void;
}

export type OpenDatabase = (program: Program, timeline: Timeline, now: () => number) => Database;

/** One store in a simulated process, so it runs on virtual time too. */
export const sqlite: OpenDatabase = (program, timeline, now) => {
  const { library } = startProcess(program, timeline, now);
  const store = library.sqliteStore(":memory:", { now, driver: DatabaseSync }) as SqlStore;
  const opened = store.open().then(() => store);
  return {
    connect: () => opened,
    track: (request) => request,
    async countWrites(ms) {
      const { exec } = store.database;
      const tables = `select substr(name, 6) as name from sqlite_schema
        where type = 'table' and name like 'mesh%'`;
      await exec("create temp table written (name text)", []);
      for (const { name } of await exec(tables, [])) {
        for (const event of ["insert", "update"]) {
          const trigger = `create temp trigger count_${event}_${name} after ${event} on mesh_${name}
            begin insert into written values ('${name}'); end`;
          await exec(trigger, []);
        }
      }
      await timeline.sleep(ms);
      return byTable(await exec("select name, count(*) as count from written group by name", []));
    },
    close: () => store.close(),
  };
};

/** A new schema on a real server, with a store and a pool for each machine. */
export const postgres =
  (connectionString: string): OpenDatabase =>
  (_, { track, transactions, sleep }, now) => {
    const schema = `simulated_${randomUUID().slice(0, 8)}`;
    const callers = new pg.Pool({ connectionString, max: MAX_TRANSACTIONS });
    callers.on("connect", (client) => client.on("error", () => undefined));
    const pools = [callers];
    const stores: InternalStore[] = [];
    const deliveries = awaitDeliveries(track);
    return {
      track,
      async connect() {
        const pool = new pg.Pool({ connectionString });
        const store = postgresStore(pool, { schema, now });
        pools.push(pool);
        stores.push(store);
        await track(store.open());
        deliveries.watch(store);
        return store;
      },
      async begin() {
        const client = await track(callers.connect());
        const end = (isBroken: boolean): void => {
          if (transactions.delete(client)) client.release(isBroken);
        };
        transactions.add(client);
        await track(client.query("begin"));
        const commit = (): Promise<void> => track(client.query("commit")).then(() => end(false));
        return { client, commit, rollBack: () => end(true) };
      },
      async countWrites(ms) {
        const run = async (text: string) => (await track(callers.query(text))).rows;
        const tables = await run(`select tablename from pg_tables where schemaname = '${schema}'`);
        await run(`create table ${schema}.written (name text);
          create function ${schema}.count_write() returns trigger language plpgsql
          as 'begin insert into ${schema}.written values (tg_table_name); return null; end'`);
        for (const { tablename } of tables) {
          await run(`create trigger count_write after insert or update
            on ${schema}.${tablename} for each row execute function ${schema}.count_write()`);
        }
        await sleep(ms);
        return byTable(await run(`select name, count(*) from ${schema}.written group by name`));
      },
      async close() {
        deliveries.stop();
        for (const client of transactions) (client as pg.PoolClient).release(true);
        await Promise.all(stores.map((store) => store.close()));
        await callers.query(`drop schema if exists ${schema} cascade`);
        await Promise.all(pools.map((pool) => pool.end()));
      },
    };
  };

const MAX_TRANSACTIONS = 30;
/** A store misses a notification while it is still beginning to listen. */
const DELIVERY_MS = 1_000;

/** Keeps the time from jumping until a notification about Jobs has reached every store. */
function awaitDeliveries(track: Timeline["track"]) {
  const ends: (() => void)[] = [];
  const byTicket = new Map<
    number,
    { readonly reached: Set<InternalStore>; readonly end: () => void }
  >();
  function begin(ticket: number) {
    const delivery = { reached: new Set<InternalStore>(), end: (): void => undefined };
    const delivered = new Promise<void>((resolve) => {
      delivery.end = resolve;
    });
    void track(waitAtMost(delivered, DELIVERY_MS));
    byTicket.set(ticket, delivery);
    return delivery;
  }
  return {
    watch(store: InternalStore): void {
      const end = store.onNews((topic, _, ticket) => {
        if (topic !== "jobs" || ticket === undefined) return;
        const delivery = byTicket.get(ticket) ?? begin(ticket);
        if (delivery.reached.add(store).size === ends.length) delivery.end();
      });
      ends.push(end);
    },
    stop(): void {
      for (const end of ends) end();
    },
  };
}

const byTable = (rows: readonly Row[]): Record<string, number> =>
  Object.fromEntries(rows.map(({ name, count }) => [name, Number(count)]));
