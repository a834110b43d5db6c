import { createHash } from "node:crypto";
import type { Row, Statement } from "../database.ts";
import type { PostgresClient } from "./pool.ts";
import { UNLIMITED_MS } from "./waiting.ts";

/** A statement, between commands that take no parameters and return no rows. */
export interface Pipeline {
  readonly before: readonly string[];
  readonly statement: Statement;
  readonly after: readonly string[];
  readonly isPrepared: boolean;
}

export interface Result {
  readonly rows: readonly Row[];
  /** The command tag of the statement. */
  readonly command?: string | undefined;
}

/** What this file reads of a client of `pg`. */
interface Driver {
  readonly connectionParameters?: { readonly query_timeout?: number | false };
}

/**
 * Sends a pipeline without the pool's `query_timeout`, in a round trip for each part that it has. A
 * timeout must be set by an earlier command, because a statement already waits for table locks
 * while it is parsed.
 */
export async function sendPipeline(client: PostgresClient, pipeline: Pipeline): Promise<Result> {
  const { before, after, isPrepared } = pipeline;
  const [text, values] = pipeline.statement;
  const untimed = mayTimeOut(client as Driver) ? { query_timeout: UNLIMITED_MS } : undefined;
  if (before.length > 0) await client.query({ text: before.join("; "), ...untimed });
  const name = isPrepared ? nameOf(text) : undefined;
  const { rows, command } = await client.query({ name, text, values, types: TYPES, ...untimed });
  if (after.length > 0) await client.query({ text: after.join("; "), ...untimed });
  return { rows: rows as readonly Row[], command };
}

/** One statement without parameters. */
export function pipelineOf(text: string): Pipeline {
  return { before: [], statement: [text, []], after: [], isPrepared: false };
}

/**
 * A timeout is overridden only where there may be one. For a query that has any, pg creates a
 * function that V8 puts in the old generation, which keeps the rows until a full collection.
 */
const mayTimeOut = ({ connectionParameters }: Driver): boolean =>
  connectionParameters === undefined || Boolean(connectionParameters.query_timeout);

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
