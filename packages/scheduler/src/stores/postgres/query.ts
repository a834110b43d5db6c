import { createHash } from "node:crypto";
import type { Row, Statement } from "../database.ts";
import type { PostgresClient } from "./pool.ts";
import { UNLIMITED_MS } from "./waiting.ts";

export interface Result {
  readonly rows: readonly Row[];
  /** The command tag. Both fields are absent after several commands. */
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

/** The same for one statement, whose values are decoded the same way in every pool. */
export async function sendStatement(
  client: PostgresClient,
  [text, values]: Statement,
  isPrepared: boolean,
): Promise<readonly Row[]> {
  const name = isPrepared ? nameOf(text) : undefined;
  const query = { name, text, values, types: TYPES, ...untimed(client) };
  return (await queryAsText(client, query)).rows as readonly Row[];
}

/** A query cannot override the client's option `binary`, which `pg` reads synchronously. */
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
 * A timeout is overridden only where there may be one. For a query that has any, pg creates a
 * function that V8 puts in the old generation, which keeps the rows until a full collection.
 */
function untimed(client: PostgresClient): { readonly query_timeout: number } | undefined {
  const { connectionParameters } = client as Driver;
  const mayTimeOut = connectionParameters === undefined || connectionParameters.query_timeout;
  return mayTimeOut ? { query_timeout: UNLIMITED_MS } : undefined;
}

const OID = { boolean: 16, bigint: 20, int: 23 };

/** Instants and counts fit in a number. The service's own type parsers do not apply. */
function decode(type: number, value: string): unknown {
  if (type === OID.bigint || type === OID.int) return Number(value);
  return type === OID.boolean ? value === "t" : value;
}

const TYPES = { getTypeParser: (type: number) => (value: string) => decode(type, value) };

const namesByText = new Map<string, string>();

/**
 * The name depends only on the text, so it means the same to all who share a connection. Its suffix
 * keeps it apart from the names that other releases prepare without the knowledge of `pg`.
 */
function nameOf(text: string): string {
  let name = namesByText.get(text);
  if (name === undefined) {
    name = `mesh_${createHash("sha1").update(text).digest("hex").slice(0, 24)}_pg`;
    namesByText.set(text, name);
  }
  return name;
}
