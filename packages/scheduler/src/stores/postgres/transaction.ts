import { typeError } from "../../model/errors.ts";
import type { Row, Run } from "../database.ts";
import { isRows, storable } from "../sql/builder.ts";

type Result = readonly Row[] | { readonly rows: readonly Row[] };
type Query = (text: string, values: readonly unknown[]) => PromiseLike<Result>;

/** The methods and fields by which the supported libraries are recognized. */
interface Client {
  /** pg, TypeORM, or a wrapper around another library. */
  readonly query?: Query;
  /** postgres.js. */
  readonly unsafe?: Query;
  /** Prisma. */
  readonly $queryRawUnsafe?: (text: string, ...values: unknown[]) => PromiseLike<Result>;
  /** Kysely. */
  readonly withoutPlugins?: () => { executeQuery(query: object): PromiseLike<Result> };
  /** Drizzle. */
  readonly session?: { readonly client?: unknown };
  /** Knex. */
  readonly client?: { readonly acquireConnection?: () => Promise<unknown> };
  readonly isCompleted?: () => boolean;
  readonly [field: string]: unknown;
}

/** Statements that return rows and are allowed inside a `with` clause. */
const RETURNS_ROWS = /^\s*(select\b|(insert|update|delete)\b.*\breturning\b)/s;

/**
 * Runs statements in the caller's transaction. Libraries rename columns and decode `bigint` as a
 * string or a BigInt, so each row is fetched as one JSON string, which all of them leave alone.
 */
export function within(transaction: unknown): Run {
  const query = queryOf(Object(transaction) as Client);
  return async (text, values) => {
    const parameters = values.map(asParameter);
    if (!RETURNS_ROWS.test(text)) return rowsOf((await query(text, parameters)) ?? []);
    const asJson = `with mesh_row as (${text}) select row_to_json(mesh_row)::text from mesh_row`;
    const rows = rowsOf(await query(asJson, parameters));
    return rows.map((row) => JSON.parse(String(Object.values(row)[0])) as Row);
  };
}

/** Runs a statement that returns at most one value of type `text`, in the caller's transaction. */
export async function selectText(
  transaction: unknown,
  text: string,
  values: readonly unknown[],
): Promise<string | undefined> {
  const [row] = rowsOf(await queryOf(Object(transaction) as Client)(text, values.map(storable)));
  return row && String(Object.values(row)[0]);
}

/** Refuses a connection that commits each statement by itself, and so cannot hold a row lock. */
export async function checkOpen(run: Run): Promise<void> {
  const text = "select txid_current()::text as id";
  const [first] = await run(text, []);
  const [second] = await run(text, []);
  if (first?.id === second?.id) return;
  const help = "begin one first, and send every query on its connection";
  throw typeError("invalidTransaction", `transaction is not an open transaction: ${help}`);
}

function queryOf(client: Client): Query {
  const pool = describePool(client);
  if (pool !== undefined) {
    const message = `transaction must be the client on which you began, found ${pool}`;
    throw typeError("invalidTransaction", message);
  }
  const { query, unsafe, $queryRawUnsafe } = client;
  if (typeof query === "function") return query.bind(client);
  if (typeof unsafe === "function") return unsafe.bind(client);
  if (typeof $queryRawUnsafe === "function") {
    return (text, values) => $queryRawUnsafe.call(client, text, ...values);
  }
  const kysely = client.withoutPlugins?.();
  if (kysely !== undefined) return (text, values) => kysely.executeQuery(rawQuery(text, values));
  // Drizzle and Knex number parameters themselves, so statements go to their driver's connection.
  if (isDrizzle(client)) return queryOf(Object(client.session?.client));
  if (isKnex(client)) {
    return async (text, values) => {
      const connection = await client.client?.acquireConnection?.();
      if (!client.isCompleted?.()) return queryOf(Object(connection))(text, values);
      const message = "transaction has ended: await the call before you commit";
      throw typeError("invalidTransaction", message);
    };
  }
  throw typeError(
    "invalidTransaction",
    "transaction must have query(text, values), as a client of pg has, " +
      "or be a transaction of Drizzle, Knex, Kysely, postgres.js, Prisma or TypeORM",
  );
}

const isDrizzle = (client: Client): boolean =>
  typeof client.execute === "function" && client.session?.client !== undefined;

const isKnex = (client: Client): boolean =>
  typeof client.raw === "function" && client.client?.acquireConnection !== undefined;

/** What Kysely's `CompiledQuery.raw` returns. */
const rawQuery = (sql: string, parameters: readonly unknown[]): object => ({
  sql,
  parameters,
  query: { kind: "RawNode", sqlFragments: [sql], parameters: [] },
  queryId: { queryId: "mesh" },
});

/** Names an object that picks a connection for each statement, and what to pass instead. */
function describePool(client: Client): string | undefined {
  const has = (method: string): boolean => typeof client[method] === "function";
  if ("waitingCount" in client) return "a pool: pass the client from pool.connect()";
  if (has("$queryRawUnsafe") && has("$connect")) {
    return "the Prisma client: pass the tx of prisma.$transaction(async (tx) => ...)";
  }
  if (has("unsafe") && has("reserve")) {
    return "a postgres.js pool: pass the tx of sql.begin(async (tx) => ...)";
  }
  if (has("getRepository") && has("createQueryBuilder") && client.queryRunner === undefined) {
    return "a TypeORM pool: pass the tx of dataSource.transaction(async (tx) => ...)";
  }
  // A caller may have added a `query` method to one of the following.
  if (has("query")) return undefined;
  if (has("withoutPlugins") && !client.isTransaction) {
    return "the Kysely instance: pass the tx of db.transaction().execute(async (tx) => ...)";
  }
  if ((isDrizzle(client) && !has("rollback")) || (isKnex(client) && !client.isTransaction)) {
    const library = isKnex(client) ? "Knex" : "Drizzle";
    return `the ${library} instance: pass the tx of db.transaction(async (tx) => ...)`;
  }
  return undefined;
}

function rowsOf(result: Result | undefined): readonly Row[] {
  const rows = (result as { readonly rows?: unknown } | undefined)?.rows ?? result;
  if (Array.isArray(rows)) return rows;
  const message = "transaction.query must return an array of rows, or an object with rows";
  throw typeError("invalidTransaction", message);
}

/** A batch of rows is fastest as one JSON string, here and in the database. */
export function asParameter(value: unknown): unknown {
  if (!isRows(value)) return storable(value);
  const text = JSON.stringify(value.items);
  // JSON has escapes for both, and for little else.
  const isStorable = !/\\u(0000|d[89a-f])/.test(text);
  return isStorable ? text : JSON.stringify(value.items, (_, inner) => storable(inner));
}
