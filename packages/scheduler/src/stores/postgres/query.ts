import { createHash } from "node:crypto";
import type { Row, Statement } from "../database.ts";
import type { PostgresClient } from "./pool.ts";
import { UNLIMITED_MS } from "./waiting.ts";

export interface Result {
  readonly rows: readonly Row[];
  /**
   * The command tag, such as "ROLLBACK". This and `rows` are absent if several commands were sent
   * together.
   */
  readonly command?: string | undefined;
}

/** What this file reads of a client of `pg`. */
interface Driver {
  readonly binary?: boolean;
  readonly connectionParameters?: { readonly query_timeout?: number | false };
}

/** Sends commands without parameters in one round trip, without the pool's `query_timeout`. */
export async function sendCommands(client: PostgresClient, text: string): Promise<Result> {
  return (await client.query({ text, ...untimed(client) })) as Result;
}

/**
 * Sends one statement with parameters, without the pool's `query_timeout`. Its rows are decoded the
 * same way whatever type parsers the pool has.
 */
export async function sendStatement(
  client: PostgresClient,
  [text, values]: Statement,
  isPrepared: boolean,
): Promise<readonly Row[]> {
  const name = isPrepared ? nameOf(text) : undefined;
  const query = { name, text, values, types: TYPES, ...untimed(client) };
  return (await queryAsText(client, query)).rows as readonly Row[];
}

/**
 * Runs a query with results in text format. A query cannot override the client's option `binary`,
 * so that is switched off while `pg` reads it, which it does synchronously.
 */
function queryAsText(client: PostgresClient, query: object): ReturnType<PostgresClient["query"]> {
  const { binary } = client as Driver;
  if (!binary) return client.query(query);
  Reflect.set(client, "binary", false);
  try {
    return client.query(query);
  } finally {
    Reflect.set(client, "binary", binary);
  }
}

/**
 * The query option that lifts the client's `query_timeout`, or undefined if it has none. The option
 * is avoided where possible: for a query with any timeout, pg creates a function that V8 puts in
 * the old generation, which keeps the rows in memory until a full collection.
 */
function untimed(client: PostgresClient): { readonly query_timeout: number } | undefined {
  const { connectionParameters } = client as Driver;
  const mayTimeOut = connectionParameters === undefined || connectionParameters.query_timeout;
  return mayTimeOut ? { query_timeout: UNLIMITED_MS } : undefined;
}

const OID = { boolean: 16, bigint: 20, int: 23 };

/**
 * Decodes a column value, in place of the application's type parsers. A `bigint` becomes a number,
 * which is safe for instants and counts.
 */
function decode(type: number, value: string): unknown {
  if (type === OID.bigint || type === OID.int) return Number(value);
  return type === OID.boolean ? value === "t" : value;
}

const TYPES = { getTypeParser: (type: number) => (value: string) => decode(type, value) };

const namesByText = new Map<string, string>();

/**
 * The name of the prepared statement for `text`. It is a hash of the text, so it means the same to
 * everyone who shares a connection. The suffix avoids the names that other releases prepare without
 * `pg` knowing.
 */
function nameOf(text: string): string {
  let name = namesByText.get(text);
  if (name === undefined) {
    name = `mesh_${createHash("sha1").update(text).digest("hex").slice(0, 24)}_pg`;
    namesByText.set(text, name);
  }
  return name;
}
