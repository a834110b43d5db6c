import { isStoreError } from "@mesh/scheduler";
import { type InternalStore, internalOf } from "@mesh/scheduler/internal";
import { postgresStore } from "@mesh/scheduler/postgres";
import pg, { type Pool } from "pg";
import { cannot, isCommandError } from "../errors/command-error.ts";
import type { PostgresAddress } from "./database-url.ts";
import { checkingFlag, type Source, versionError } from "./source.ts";

/** A schema with the scheduler's tables, and what this connection may do in it. */
interface MeshSchema {
  readonly name: string;
  readonly isFleet: boolean;
  readonly canRead: boolean;
  readonly canWrite: boolean;
  readonly isSessionReadOnly: boolean;
}

interface Target {
  readonly schema: string;
  readonly label: string;
}

/** Every release has these tables, and any role can read the catalog. */
const LIST_SCHEMAS = `
  select n.nspname as name,
    exists (select from pg_class where relnamespace = n.oid and relname = 'fleet_steps')
      as "isFleet",
    has_schema_privilege(n.oid, 'usage')
      and bool_and(has_table_privilege(c.oid, 'select')) as "canRead",
    bool_or(has_table_privilege(c.oid, 'update')) as "canWrite",
    current_setting('transaction_read_only') = 'on' as "isSessionReadOnly"
  from pg_namespace n
  join pg_class c on c.relnamespace = n.oid
  where c.relname in ('steps', 'jobs', 'schedules', 'ledger', 'decisions')
  group by n.oid, n.nspname
  having count(*) = 5
  order by n.nspname`;

/** A schema that a service has created and migrated. */
export function postgresSource({ connectionString, label, schema }: PostgresAddress): Source {
  const pool = new pg.Pool({
    connectionString,
    application_name: "mesh-dashboard",
    max: 6,
    connectionTimeoutMillis: 5_000,
    query_timeout: 15_000,
    keepAlive: true,
  });
  return {
    label,
    schema,
    async open(isReadOnly) {
      const store = checkingFlag("--schema", "shop_jobs", () =>
        internalOf(postgresStore(pool, { schema, migrate: false })),
      );
      const found = await preflight(pool, store, { schema, label });
      let readOnlyReason: string | undefined;
      if (isReadOnly) readOnlyReason = "--read-only";
      else if (found.isSessionReadOnly) readOnlyReason = "a standby or read-only session";
      else if (!found.canWrite) readOnlyReason = "the role may not write";
      return { store: readOnlyReason ? forReading(store, pool) : store, readOnlyReason };
    },
    close: () => pool.end(),
  };
}

/** A reader may be unable to lock rows or LISTEN. Without notifications, the dashboard polls. */
function forReading(store: InternalStore, pool: Pool): InternalStore {
  const connection = { query: (text: string, values: unknown[]) => pool.query(text, values) };
  return {
    ...store,
    // `why` is an edit that changes nothing, which takes no lock on a caller's connection.
    editSchedule: (key, edit) => store.editSchedule(key, edit, connection),
    onNews: () => () => undefined,
  };
}

async function preflight(pool: Pool, store: InternalStore, target: Target): Promise<MeshSchema> {
  try {
    const found = selectSchema((await pool.query<MeshSchema>(LIST_SCHEMAS)).rows, target);
    // Opening checks the version of the schema.
    await store.open();
    await store.close();
    return found;
  } catch (error) {
    throw isCommandError(error) ? error : explain(error as Error, target);
  }
}

function selectSchema(all: readonly MeshSchema[], { schema, label }: Target): MeshSchema {
  const found = all.find(({ name }) => name === schema);
  if (found === undefined) {
    const names = all.map(({ name, isFleet }) => (isFleet ? `${name} (a fleet server's)` : name));
    const message = `${label} has no Mesh tables in the schema ${schema}`;
    const others = names.length === 0 ? ", or in any other" : `; found ${names.join(", ")}`;
    const usable = all.find(({ isFleet }) => !isFleet);
    const help = usable
      ? `choose one, for example --schema ${usable.name}`
      : "check the database name, or start your service once to create the tables";
    throw cannot("schema.missing", message + others, help);
  }
  if (found.isFleet) {
    const help = "open the server's URL in a browser: it serves its own dashboard";
    throw cannot("schema.fleet", `the schema ${schema} belongs to a fleet server`, help);
  }
  if (!found.canRead) {
    const help =
      `as its owner, run: grant usage on schema "${schema}" to ROLE; ` +
      `grant select on all tables in schema "${schema}" to ROLE`;
    throw cannot("schema.forbidden", `this role may not read the schema ${schema}`, help);
  }
  return found;
}

function explain(error: Error & { readonly code?: string }, { schema, label }: Target): Error {
  const { code = "" } = error;
  const ofVersion = versionError(code, `the schema ${schema}`);
  if (ofVersion !== undefined) return ofVersion;
  if (isStoreError(error)) return cannot("database.unusable", error.reason, error.help);
  // The driver describes a missing password as a type error.
  const isPasswordMissing = /client password must be/.test(error.message);
  const reason = isPasswordMissing ? "the server requires a password" : error.message || code;
  const message = `cannot connect to PostgreSQL at ${label}: ${reason}`;
  // PgBouncer refuses a login without the SQLSTATE for it.
  if (isPasswordMissing || code.startsWith("28") || /authentication failed/.test(reason)) {
    const help = "check the user, password and sslmode in the URL, or set PGPASSWORD";
    return cannot("database.authentication", message, help);
  }
  if (code === "3D000") return cannot("database.missing", message, "check the database name");
  const help = "check that PostgreSQL is running, and the host, port and TLS settings in the URL";
  return cannot("database.unusable", message, help);
}
