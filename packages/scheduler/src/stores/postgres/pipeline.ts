import { createHash } from "node:crypto";
import type { Row } from "../sql/builder.ts";
import type { PostgresClient } from "./pool.ts";
import { UNLIMITED_MS } from "./waiting.ts";

/** One statement, between commands that take no parameters and return no rows. */
export interface Pipeline {
  readonly before: readonly string[];
  readonly text: string;
  readonly values: readonly unknown[];
  readonly after: readonly string[];
  readonly isPrepared: boolean;
}

export interface Result {
  readonly rows: readonly Row[];
  /** The command tag of the statement, if no commands follow it. */
  readonly command?: string | undefined;
}

/** The protocol messages that `pg` offers to a custom query, such as a cursor. */
interface Wire {
  readonly stream: { cork?(): void; uncork?(): void };
  close(message: { type: "S"; name: string }): void;
  parse(message: { text: string; name?: string }): void;
  bind(message: { statement?: string; values?: readonly unknown[] }): void;
  describe(message: { type: "P" }): void;
  execute(message: object): void;
  sync(): void;
}

interface Field {
  readonly name: string;
  readonly dataTypeID: number;
}

/**
 * Sends a pipeline in one round trip, without the pool's `query_timeout`. A timeout must be set by
 * an earlier command, because a statement already waits for table locks while it is parsed.
 * Clients that take no custom queries, such as pg-native, need up to three round trips.
 */
export function sendPipeline(client: PostgresClient, pipeline: Pipeline): Promise<Result> {
  const driver = client as { connection?: Partial<Wire>; pipeline?: boolean };
  const takesCustomQueries = driver.connection?.parse !== undefined && !driver.pipeline;
  if (!takesCustomQueries || !pipeline.values.every(isScalar)) return sendInTurn(client, pipeline);
  return new Promise((resolve, reject) => {
    const query = customQuery(preparedOn(client), pipeline, (error, result) =>
      result === undefined ? reject(error) : resolve(result),
    );
    // A wrapper around the client may return a promise, where pg returns the query.
    Promise.resolve(client.query(query)).catch(reject);
  });
}

async function sendInTurn(client: PostgresClient, pipeline: Pipeline): Promise<Result> {
  const { before, text, values, after, isPrepared } = pipeline;
  const query = (config: object) => client.query({ ...config, query_timeout: UNLIMITED_MS });
  if (before.length > 0) await query({ text: before.join("; ") });
  // pg keeps its own list of prepared statements, so these need names of their own.
  const name = isPrepared ? `${nameOf(text)}_pg` : undefined;
  const result = await query({ name, text, values, types: TYPES });
  if (after.length > 0) await query({ text: after.join("; ") });
  return result as Result;
}

/** A `Submittable` of pg. The driver and tracing libraries may replace its `callback`. */
function customQuery(
  prepared: Set<string>,
  pipeline: Pipeline,
  callback: (error: unknown, result?: Result) => void,
) {
  const name = pipeline.isPrepared ? nameOf(pipeline.text) : "";
  const rows: Row[] = [];
  let fields: readonly Field[] = [];
  let emptyRow: Row = {};
  let command: string | undefined;
  return {
    text: pipeline.text,
    query_timeout: UNLIMITED_MS,
    callback,
    submit: (wire: Wire): void => write(wire, pipeline, name, prepared.has(name)),
    handleRowDescription(message: { fields: readonly Field[] }): void {
      fields = message.fields;
      emptyRow = Object.fromEntries(fields.map(({ name }) => [name, null]));
    },
    handleDataRow(message: { fields: readonly (string | null)[] }): void {
      const row: Record<string, unknown> = { ...emptyRow };
      for (let i = 0; i < fields.length; i += 1) {
        const { name, dataTypeID } = fields[i] as Field;
        const value = message.fields[i] ?? null;
        if (value !== null) row[name] = decode(dataTypeID, value);
      }
      rows.push(row);
    },
    handleCommandComplete(message: { text: string }): void {
      command = message.text;
    },
    handleEmptyQuery: (): void => undefined,
    handleError(error: unknown): void {
      prepared.delete(name);
      this.callback(error);
    },
    handleReadyForQuery(): void {
      if (name !== "") prepared.add(name);
      this.callback(null, { rows, command });
    },
  };
}

function write(wire: Wire, pipeline: Pipeline, name: string, isParsed: boolean): void {
  const command = (text: string): void => {
    wire.parse({ text });
    wire.bind({});
    wire.execute({});
  };
  wire.stream.cork?.();
  pipeline.before.forEach(command);
  if (!isParsed) {
    // A failed attempt or another copy of this package may have prepared it already.
    if (name !== "") wire.close({ type: "S", name });
    wire.parse({ text: pipeline.text, name });
  }
  wire.bind({ statement: name, values: pipeline.values.map(encode) });
  wire.describe({ type: "P" });
  wire.execute({});
  pipeline.after.forEach(command);
  wire.sync();
  wire.stream.uncork?.();
}

const isScalar = (value: unknown): boolean => value === null || typeof value !== "object";

const encode = (value: unknown): string | null =>
  value === null || value === undefined ? null : String(value);

const OID = { boolean: 16, bigint: 20, int: 23 };

/** Instants and counts fit in a number. The service's own type parsers do not apply. */
function decode(type: number, value: string | null): unknown {
  if (value === null) return null;
  if (type === OID.bigint || type === OID.int) return Number(value);
  return type === OID.boolean ? value === "t" : value;
}

const TYPES = { getTypeParser: (type: number) => (value: string) => decode(type, value) };

const preparedNames = new WeakMap<PostgresClient, Set<string>>();

function preparedOn(client: PostgresClient): Set<string> {
  const prepared = preparedNames.get(client) ?? new Set();
  preparedNames.set(client, prepared);
  return prepared;
}

const names = new Map<string, string>();

/** The name depends only on the text, so it means the same to all who share a connection. */
function nameOf(text: string): string {
  let name = names.get(text);
  if (name === undefined) {
    name = `mesh_${createHash("sha1").update(text).digest("hex").slice(0, 24)}`;
    names.set(text, name);
  }
  return name;
}
