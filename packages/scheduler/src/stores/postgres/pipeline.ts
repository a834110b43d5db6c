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
  /** The command tag of the statement, if no commands follow it. */
  readonly command?: string | undefined;
}

/** The protocol messages that `pg` offers to a custom query, such as a cursor. */
export interface Wire {
  readonly stream: { cork?(): void; uncork?(): void; destroy(): void };
  close(message: { type: "S"; name: string }): void;
  parse(message: { text: string; name?: string }): void;
  bind(message: { statement?: string; values?: readonly unknown[] }): void;
  describe(message: { type: "P" }): void;
  execute(message: object): void;
  flush(): void;
  sync(): void;
}

/** What this file reads of a client of `pg`. */
interface Driver {
  readonly connection?: Partial<Wire>;
  readonly connectionParameters?: { readonly query_timeout?: number | false };
  readonly pipeline?: boolean;
}

interface Field {
  readonly name: string;
  readonly dataTypeID: number;
}

/**
 * Sends a pipeline in one round trip, without the pool's `query_timeout`. A timeout must be set by
 * an earlier command, because a statement already waits for table locks while it is parsed.
 * Clients that take no custom queries, as in pg's pipeline mode, need a round trip for each part.
 */
export function sendPipeline(client: PostgresClient, pipeline: Pipeline): Promise<Result> {
  const hasOnlyScalars = pipeline.statement[1].every(isScalar);
  if (!takesCustomQueries(client) || !hasOnlyScalars) return sendInTurn(client, pipeline);
  return new Promise((resolve, reject) => {
    const query = customQuery(preparedOn(client), pipeline, (error, result) =>
      result === undefined ? reject(error) : resolve(result),
    );
    if (mayTimeOut(client as Driver)) Object.assign(query, { query_timeout: UNLIMITED_MS });
    // A wrapper around the client may return a promise, where pg returns the query.
    Promise.resolve(client.query(query)).catch(reject);
  });
}

/** False in pipeline mode, and for a wrapper that hides the client's `connection`. */
export function takesCustomQueries(client: PostgresClient): boolean {
  const driver = client as Driver;
  return driver.connection?.parse !== undefined && !driver.pipeline;
}

/** One statement without parameters, after the commands in `before`. */
export function pipelineOf(text: string, before: readonly string[] = []): Pipeline {
  return { before, statement: [text, []], after: [], isPrepared: false };
}

/**
 * A timeout is overridden only where there may be one. For a query that has any, pg creates a
 * function that V8 puts in the old generation, which keeps the rows until a full collection.
 */
const mayTimeOut = ({ connectionParameters }: Driver): boolean =>
  connectionParameters === undefined || Boolean(connectionParameters.query_timeout);

async function sendInTurn(client: PostgresClient, pipeline: Pipeline): Promise<Result> {
  const { before, after, isPrepared } = pipeline;
  const [text, values] = pipeline.statement;
  const query = (config: object) => client.query({ ...config, query_timeout: UNLIMITED_MS });
  if (before.length > 0) await query({ text: before.join("; ") });
  // pg keeps its own list of prepared statements, so this needs a name of its own.
  const name = isPrepared ? `${nameOf(text)}_pg` : undefined;
  const { rows, command } = await query({ name, text, values, types: TYPES });
  if (after.length > 0) await query({ text: after.join("; ") });
  return { rows: rows as readonly Row[], command };
}

/** A `Submittable` of pg. The driver and tracing libraries may replace its `callback`. */
function customQuery(
  prepared: Set<string>,
  pipeline: Pipeline,
  callback: (error: unknown, result?: Result) => void,
) {
  const [text] = pipeline.statement;
  const texts = [...pipeline.before.filter(isPlanned), text];
  const names = pipeline.isPrepared ? texts.map(nameOf) : [];
  const rows: Row[] = [];
  let fields: readonly Field[] = [];
  let emptyRow: Row = {};
  let command: string | undefined;
  return {
    text,
    callback,
    submit: (wire: Wire): void => write(wire, pipeline, prepared),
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
      for (const name of names) prepared.delete(name);
      this.callback(error);
    },
    handleReadyForQuery(): void {
      for (const name of names) prepared.add(name);
      this.callback(null, { rows, command });
    },
  };
}

function write(wire: Wire, pipeline: Pipeline, prepared: ReadonlySet<string>): void {
  const bind = (text: string, values: readonly unknown[], isPrepared: boolean): void => {
    const name = isPrepared ? nameOf(text) : "";
    if (!prepared.has(name)) {
      // A failed attempt or another copy of this package may have prepared it already.
      if (name !== "") wire.close({ type: "S", name });
      wire.parse({ text, name });
    }
    wire.bind({ statement: name, values: values.map(encode) });
  };
  const command = (text: string): void => {
    bind(text, [], pipeline.isPrepared && isPlanned(text));
    wire.execute({});
  };
  wire.stream.cork?.();
  pipeline.before.forEach(command);
  bind(...pipeline.statement, pipeline.isPrepared);
  wire.describe({ type: "P" });
  wire.execute({});
  pipeline.after.forEach(command);
  wire.sync();
  wire.stream.uncork?.();
}

/** Other commands gain nothing from being prepared. */
const isPlanned = (command: string): boolean => command.startsWith("select");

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

const namesByText = new Map<string, string>();

/** The name depends only on the text, so it means the same to all who share a connection. */
function nameOf(text: string): string {
  let name = namesByText.get(text);
  if (name === undefined) {
    name = `mesh_${createHash("sha1").update(text).digest("hex").slice(0, 24)}`;
    namesByText.set(text, name);
  }
  return name;
}
