// Finds the connection behind a transaction of each supported database library.

import { typeError } from "../../errors/errors.ts";
import { type Row, transactionEnded } from "../database.ts";
import { isReleased } from "./pool.ts";

/** A caller's connection, and what its library knows about it at the start of a call. */
export interface Connection {
  /** A statement returns either no rows, or one column of type `text` named `mesh_result`. */
  query(text: string, values: readonly unknown[]): Promise<readonly Row[]>;
  /**
   * - `open`: a statement that is sent at once runs in the transaction.
   * - `begun`: there was a transaction, but its commit or rollback may be on the way.
   * - `unknown`: the connection may also be one that commits each statement.
   */
  readonly state: "open" | "begun" | "unknown";
}

type Result = readonly Row[] | { readonly rows: readonly Row[] };
type Query = (text: string, values: readonly unknown[]) => PromiseLike<Result>;

/** The methods and fields by which the libraries are recognized. */
interface Client {
  /** Present on pg, TypeORM, and wrappers around other libraries. */
  readonly query?: Query;
  /** Present on clients of pg 8.21 and later. */
  readonly getTransactionStatus?: () => string | null;
  /** This and `manager` are present on objects of TypeORM. */
  readonly queryRunner?: Client;
  readonly manager?: Client;
  /** Identifies an object of postgres.js. */
  readonly unsafe?: Query;
  /** Identifies an object of Prisma 7. */
  readonly $queryRawUnsafe?: (text: string, ...values: unknown[]) => PromiseLike<Result>;
  /** Identifies an object of Kysely. */
  readonly withoutPlugins?: () => { executeQuery(query: object): PromiseLike<Result> };
  /** Identifies an object of MikroORM. */
  readonly getTransactionContext?: () => unknown;
  /** Identifies an object of Drizzle. */
  readonly session?: { readonly client?: unknown };
  /** Identifies an object of Knex. */
  readonly client?: { readonly acquireConnection?: () => Promise<unknown> };
  readonly isCompleted?: () => boolean;
  readonly [field: string]: unknown;
}

const ENDED: Connection = { state: "begun", query: () => Promise.reject(transactionEnded()) };

/**
 * Finds the connection behind a library's transaction object. Throws `invalidTransaction` for a
 * pool, or for an object of no known library.
 */
export function connectionOf(transaction: unknown): Connection {
  const client: Client = Object(transaction);
  const pool = describePool(client);
  if (pool !== undefined) {
    const message = `transaction must be the client on which you began, found ${pool}`;
    throw typeError("invalidTransaction", message);
  }
  const { query, unsafe, $queryRawUnsafe } = client;
  if (isPrisma8(client)) return connection("begun", prisma8Query(transaction as Prisma8));
  if (typeof query === "function") return queryable(client, query.bind(client));
  if (typeof unsafe === "function") {
    return connection(has(client, "savepoint") ? "begun" : "unknown", unsafe.bind(client));
  }
  if (typeof $queryRawUnsafe === "function") {
    const raw: Query = (text, values) => $queryRawUnsafe.call(client, text, ...values);
    return connection("begun", withinPrisma7Scope(client, raw));
  }
  if (isMikroOrm(client)) return connectionOf(client.getTransactionContext?.());
  const kysely = client.withoutPlugins?.();
  if (kysely !== undefined) {
    return connection("begun", (text, values) => kysely.executeQuery(kyselyQuery(text, values)));
  }
  // The libraries below rewrite parameters, so send statements directly to their driver.
  if (isDrizzle(client)) return driverConnection(client.session?.client);
  if (isSequelize(client)) return client.finished ? ENDED : driverConnection(client.connection);
  if (isKnex(client)) {
    return connection("begun", async (text, values) => {
      const driver = await client.client?.acquireConnection?.();
      if (client.isCompleted?.()) throw transactionEnded();
      return connectionOf(driver).query(text, values);
    });
  }
  throw typeError(
    "invalidTransaction",
    "transaction must have query(text, values), as a client of pg has, or be a transaction of " +
      "Drizzle, Knex, Kysely, MikroORM, postgres.js, Prisma, Sequelize or TypeORM",
  );
}

/**
 * If `client` is a pool and not a transaction, returns its name and what to pass instead, for an
 * error message.
 */
function describePool(client: Client): string | undefined {
  const use = (name: string, method: string): string =>
    `${name}: pass the tx of ${method}(async (tx) => ...)`;
  if ("waitingCount" in client) return "a pool: pass the client from pool.connect()";
  if (has(client, "$queryRawUnsafe", "$connect")) {
    return use("the Prisma client", "prisma.$transaction");
  }
  if (isPrisma8(client) && !("invalidated" in client)) {
    return use("the Prisma client", "db.transaction");
  }
  if (has(client, "unsafe", "reserve")) return use("a postgres.js pool", "sql.begin");
  if (has(client, "getQueryInterface", "authenticate")) {
    return use("the Sequelize instance", "sequelize.transaction");
  }
  if (isMikroOrm(client)) {
    if (client.getTransactionContext?.() !== undefined) return undefined;
    return use("a MikroORM EntityManager without a transaction", "em.transactional");
  }
  if (has(client, "getRepository", "createQueryBuilder") && client.queryRunner === undefined) {
    return use("a TypeORM pool", "dataSource.transaction");
  }
  if (isTypeOrmRepository(client) && client.manager?.queryRunner === undefined) {
    return use("a TypeORM Repository on the pool", "dataSource.transaction");
  }
  if (has(client, "tx") && "$pool" in client) return use("the pg-promise database", "db.tx");
  // Accept any object with `query`: a caller may have added it to one of the instances below.
  if (has(client, "query")) return undefined;
  if (has(client, "withoutPlugins") && !client.isTransaction) {
    return use("the Kysely instance", "db.transaction().execute");
  }
  if (isKnex(client) && !client.isTransaction) return use("the Knex instance", "db.transaction");
  if (isDrizzle(client) && !has(client, "rollback")) {
    return use("the Drizzle instance", "db.transaction");
  }
  return undefined;
}

const has = (client: Client, ...methods: readonly string[]): boolean =>
  methods.every((method) => typeof client[method] === "function");

const isDrizzle = (client: Client): boolean =>
  has(client, "execute") && client.session?.client !== undefined;

const isKnex = (client: Client): boolean =>
  has(client, "raw") && client.client?.acquireConnection !== undefined;

const isMikroOrm = (client: Client): boolean => has(client, "getTransactionContext");

const isPrisma8 = (client: Client): boolean =>
  has(client, "query", "execute") && has(Object(client.raw), "sql");

const isSequelize = (client: Client): boolean =>
  has(client, "afterCommit") && client.sequelize !== undefined;

/**
 * Recognizes a TypeORM repository. It sends its queries through its `manager`, whatever its own
 * `queryRunner` is.
 */
const isTypeOrmRepository = (client: Client): boolean =>
  has(client, "createQueryBuilder") && has(Object(client.manager), "getRepository");

/**
 * The `Connection` for an object with `query`: a pg client, a TypeORM transaction, or a wrapper.
 */
function queryable(client: Client, query: Query): Connection {
  if (isReleased(client)) return ENDED;
  const status = client.getTransactionStatus?.();
  const hasBegun =
    status === "T" || status === "E" || (client.queryRunner ?? client).isTransactionActive;
  // pg reports the status after its last response, so it is current only while no query is pending.
  const isCurrent = client.readyForQuery === true;
  return connection(hasBegun ? (isCurrent ? "open" : "begun") : "unknown", query);
}

/**
 * The `Connection` for the driver's client inside a library's transaction object. That object
 * proves that a transaction has begun.
 */
function driverConnection(client: unknown): Connection {
  const { query, state } = connectionOf(client);
  return { query, state: state === "open" ? state : "begun" };
}

function connection(state: Connection["state"], query: Query): Connection {
  return {
    state,
    async query(text, values) {
      try {
        const result = await query(text, values);
        return rowsOf(returnsRows(text) ? result : (result ?? []));
      } catch (error) {
        throw reportsEnd(Object(error)) ? transactionEnded(error) : error;
      }
    },
  };
}

const returnsRows = (text: string): boolean => text.endsWith("as mesh_result");

function rowsOf(result: Result | undefined): readonly Row[] {
  const rows = (result as { readonly rows?: unknown } | undefined)?.rows ?? result;
  if (Array.isArray(rows)) return rows;
  const message = "transaction.query must return an array of rows, or an object with rows";
  throw typeError("invalidTransaction", message);
}

/** Whether a library has refused a statement because its transaction is over. */
function reportsEnd({ code, name, message }: Row): boolean {
  return (
    // Prisma 7, Prisma 8 and postgres.js
    ["P2028", "RUNTIME.TRANSACTION_CLOSED", "UNSAFE_TRANSACTION"].includes(code as string) ||
    // TypeORM
    /^QueryRunner\w*AlreadyReleasedError$/.test(String(name)) ||
    // Kysely
    String(message).startsWith("Transaction is already ")
  );
}

/** What Kysely's `CompiledQuery.raw` returns. */
const kyselyQuery = (sql: string, parameters: readonly unknown[]): object => ({
  sql,
  parameters,
  query: { kind: "RawNode", sqlFragments: [sql], parameters: [] },
  queryId: { queryId: "mesh" },
});

const PRISMA_7_SCOPE = Symbol.for("prisma.client.transaction.scope_context");

/**
 * Wraps `query` to reject once its nested Prisma 7 transaction has ended. The rollback of a nested
 * transaction can overtake earlier queries, which then run in the outer transaction. Prisma's list
 * of open scopes shows that only one round trip later, hence the `select 1`.
 */
function withinPrisma7Scope(client: Client, query: Query): Query {
  const { scopeId, scopeState } = Object(Reflect.get(client, PRISMA_7_SCOPE));
  const open: unknown = scopeState?.stack;
  if (!Array.isArray(open) || open[0] === scopeId) return query;
  let count = 0;
  return async (text, values) => {
    if (++count === 2) await query("select 1", []);
    if (!open.includes(scopeId)) throw transactionEnded();
    return query(text, values);
  };
}

/** The part of a transaction of Prisma 8 that runs raw SQL. */
interface Prisma8 {
  readonly raw: {
    sql(
      strings: readonly string[],
      ...values: readonly unknown[]
    ): {
      returnsRow(columns: Readonly<Record<string, string>>): { build(): unknown };
      affectedCount(): { build(): unknown };
    };
  };
  query(plan: unknown): PromiseLike<readonly Row[]>;
  execute(plan: unknown): PromiseLike<unknown>;
}

/**
 * Adapts Prisma 8, which takes raw SQL only as a tagged template. That cannot bind null, so null is
 * inlined.
 */
function prisma8Query(tx: Prisma8): Query {
  return async (text, values) => {
    const bound: unknown[] = [];
    const template = text.replace(/\$(\d+)/g, (placeholder, position) => {
      // Without values, a `$1` belongs to the body of a function in a migration, and must stay.
      if (values.length === 0) return placeholder;
      const value = values[position - 1] ?? null;
      if (value === null) return "null";
      bound.push(Number.isInteger(value) ? BigInt(value as number) : value);
      return "\0";
    });
    const statement = tx.raw.sql(template.split("\0"), ...bound);
    if (returnsRows(text)) {
      return tx.query(statement.returnsRow({ mesh_result: "pg/text@1" }).build());
    }
    await tx.execute(statement.affectedCount().build());
    return [];
  };
}
