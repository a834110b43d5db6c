// The two stores of the chaos test, for its processes, and as plain tables for those who judge.
import { postgresStore } from "../dist/postgres.js";
import { sqliteStore } from "../dist/sqlite.js";

/** `place` is `{ kind: "sqlite", file }` or `{ kind: "postgres", url, schema }`. */
export async function openStore(place) {
  if (place.kind === "sqlite") return sqliteStore(place.file);
  const pool = await openPool(place.url, { application_name: place.schema, query_timeout: 2_000 });
  pool.on("connect", (client) => clients.add(client));
  pool.on("connect", (client) => loseNotifications(client, place));
  pool.on("remove", (client) => clients.delete(client));
  return postgresStore(pool, { schema: place.schema });
}

/** Drops a share of the store's notifications. The probe arrives, so the loss goes unnoticed. */
function loseNotifications(client, { schema, lostPercent = 0 }) {
  const emit = client.emit.bind(client);
  const isLost = (event, message) =>
    event === "notification" &&
    message.channel === `${schema}_news` &&
    Math.random() * 100 < lostPercent;
  client.emit = (event, ...values) => isLost(event, values[0]) || emit(event, ...values);
}

const POOL_SIZE = 8;
const clients = new Set();

/** As after a failover: the open connections of this process only read, and new ones can write. */
export function turnReadOnly() {
  for (const client of clients) {
    client.query("set default_transaction_read_only = on").catch(() => undefined);
  }
}

/** Locks a table as maintenance would. Returns a broken law if backends piled up behind it. */
export async function lockTable({ url, schema }, { table, ms, processes }) {
  const { pool } = await serverUp(url);
  const client = await pool.connect();
  await client.query(`begin; lock table ${schema}.${table}`);
  await new Promise((resolve) => setTimeout(resolve, ms));
  const backends = "select 1 from pg_stat_activity where application_name = $1";
  const { rowCount } = await pool.query(backends, [schema]);
  client.release(true);
  await pool.end();
  if (rowCount <= processes * POOL_SIZE) return [];
  return [`${processes} pools of ${POOL_SIZE} had ${rowCount} backends behind a lock on ${table}`];
}

async function openPool(url, options = {}) {
  const { default: pg } = await import("pg");
  const pool = new pg.Pool({ connectionString: url, max: POOL_SIZE, ...options });
  pool.on("error", () => undefined);
  return pool;
}

/** Reads rows; `table` gives the name of a table. */
export async function openTables(place) {
  if (place.kind === "sqlite") {
    const { DatabaseSync } = await import("node:sqlite");
    const database = new DatabaseSync(place.file, { timeout: 30_000 });
    return {
      table: (name) => `mesh_${name}`,
      read: async (text) => database.prepare(text).all(),
      end: async () => void database.close(),
    };
  }
  const { pool } = await serverUp(place.url);
  return {
    table: (name) => `${place.schema}.${name}`,
    read: async (text) => (await pool.query(text)).rows,
    end: () => pool.end(),
  };
}

/**
 * Kills a process of the server, as a fault of its own would: the server then ends all the others,
 * and recovers from its log. It has to run on this machine, as a user whom we may signal.
 */
export async function crashServer({ url }) {
  const { pool, pid } = await serverUp(url);
  process.kill(pid, "SIGKILL");
  await pool.end();
}

const UP_MS = 30_000;

/** The server answers, perhaps after it has recovered from a crash. */
async function serverUp(url) {
  const pool = await openPool(url);
  for (const until = Date.now() + UP_MS; ;) {
    try {
      const { rows } = await pool.query("select pg_backend_pid() as pid");
      return { pool, pid: rows[0].pid };
    } catch (error) {
      if (Date.now() > until) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

/** Ends every other connection to the database, as a firewall or a restart of a proxy would. */
export async function cutConnections({ url }) {
  const { pool } = await serverUp(url);
  await pool.query(`select pg_terminate_backend(pid) from pg_stat_activity
    where datname = current_database() and pid <> pg_backend_pid()`);
  await pool.end();
}

export async function dropSchema({ url, schema }) {
  const pool = await openPool(url);
  await pool.query(`drop schema if exists ${schema} cascade`);
  await pool.end();
}
