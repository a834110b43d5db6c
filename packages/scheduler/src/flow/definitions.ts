import { performance } from "node:perf_hooks";
import { typeError } from "../errors.ts";
import type { SchedulerEvent } from "../events.ts";
import { composeHandler } from "../handlers/compose.ts";
import { parseInput } from "../handlers/schema.ts";
import { inNeutralContext } from "../runtime/neutral-context.ts";
import type { FlowStore, HandlerRecord } from "../stores/flow.ts";
import type { Store } from "../stores/store.ts";
import type {
  AnyHandler,
  Handler,
  JobDefaults,
  JobHandlers,
  Middleware,
  WorkDefinition,
} from "../worker/handler.ts";

/** How long a process relies on the defaults that workers stored. */
const CACHE_MS = 1_000;
/** The same for a handler that no worker has declared yet. */
const UNKNOWN_CACHE_MS = 100;

/** The handlers of this process, and what workers have stored about the others. */
export interface Definitions {
  readonly handlers: ReadonlyMap<string, Handler>;
  /** Reads the stored handlers, unless these works are given and known well enough. */
  refresh(works?: readonly string[], transaction?: unknown): Promise<void> | undefined;
  /** The Job or template with its handler's defaults in the fields that it leaves out. */
  withDefaults<T extends { readonly work: string }>(job: T): T;
  /** Rejects for an input that its schema refuses. Undefined if this process knows no schema. */
  checkInput(
    job: { readonly work: string; readonly input?: unknown },
    index?: number,
  ): Promise<unknown> | undefined;
  names(): readonly string[];
  /** Stores the limits and defaults of this process, and reports those that change. */
  declare(emit: (event: SchedulerEvent) => void): Promise<void>;
}

export function definitionsOf(
  { flow, now }: Store,
  work: JobHandlers = {},
  middleware: readonly Middleware[] = [],
): Definitions {
  const entries = Object.entries(work) as [string, AnyHandler][];
  const definitions = entries.map(
    ([name, given]) =>
      [name, typeof given === "function" ? { handler: given, input: undefined } : given] as const,
  );
  const records = definitions.map(([name, definition]) => handlerRecord(name, definition));
  if (records.some(({ limits }) => limits)) requireFlow({ flow });
  const schemas = new Map(definitions.map(([name, { input }]) => [name, input]));
  const own = defaultsByWork(records);
  let stored: typeof own = new Map();
  let readAt = -Infinity;
  let reading: Promise<void> | undefined;
  const read = async (transaction?: unknown): Promise<void> => {
    stored = defaultsByWork((await flow?.handlers(transaction)) ?? []);
    readAt = performance.now();
  };
  const isKnown = (name: string): boolean =>
    own.has(name) || performance.now() - readAt < (stored.has(name) ? CACHE_MS : UNKNOWN_CACHE_MS);
  return {
    handlers: new Map(entries.map(([name, given]) => [name, composeHandler(given, middleware)])),
    checkInput(job, index) {
      const schema = schemas.get(job.work);
      if (schema === undefined) return undefined;
      const prefix = index === undefined ? "" : `jobs[${index}]: `;
      return parseInput(schema, job, (message) => typeError("invalidArgument", prefix + message));
    },
    refresh(works, transaction) {
      if (works?.every(isKnown)) return undefined;
      // A caller's transaction may hold the last connection, so it waits for no other read.
      if (transaction !== undefined) return read(transaction);
      reading ??= inNeutralContext(read).finally(() => {
        reading = undefined;
      });
      return reading;
    },
    withDefaults(job) {
      const defaults = (own.has(job.work) ? own : stored).get(job.work);
      if (defaults === undefined) return job;
      const missing = Object.entries(defaults).filter(
        ([field]) => Reflect.get(job, field) === undefined,
      );
      return Object.assign({}, job, Object.fromEntries(missing));
    },
    names: () => [...new Set([...own.keys(), ...stored.keys()])],
    async declare(emit) {
      if (flow === undefined || records.length === 0) return;
      const before = new Map(
        (await flow.handlers()).map((record) => [record.work, describe(record)]),
      );
      const changed = records.filter((record) => before.get(record.work) !== describe(record));
      if (changed.length > 0) await flow.saveHandlers(changed);
      for (const record of changed.filter(({ work }) => before.has(work))) {
        const { work } = record;
        const message = `${work} changed from ${before.get(work)} to ${describe(record)}`;
        emit({ type: "work.changed", at: now(), work, message });
      }
    },
  };
}

/** Throws for a store of the caller's own that has no flow control. */
export function requireFlow({ flow }: Pick<Store, "flow">): FlowStore {
  if (flow !== undefined) return flow;
  const fix = "use postgresStore, sqliteStore or memoryStore";
  throw typeError("invalidArgument", `this store does not support flow control: ${fix}`);
}

function handlerRecord(
  work: string,
  definition: Omit<WorkDefinition, "handler" | "input">,
): HandlerRecord {
  const { concurrency, rateLimit, ordered, defaults = {} } = definition;
  const json = (value: object): string | undefined =>
    JSON.stringify(value).replace(/^\{\}$/, "") || undefined;
  const limits = json({ concurrency, rateLimit, ordered: ordered || undefined });
  return { work, limits, defaults: json(defaults) };
}

const describe = ({ limits = "{}", defaults = "{}" }: HandlerRecord): string =>
  `limits ${limits} and defaults ${defaults}`;

function defaultsByWork(
  records: readonly HandlerRecord[],
): ReadonlyMap<string, JobDefaults | undefined> {
  return new Map(records.map(({ work, defaults }) => [work, defaults && JSON.parse(defaults)]));
}
