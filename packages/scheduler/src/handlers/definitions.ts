import { performance } from "node:perf_hooks";
import { groupBy } from "../model/collections.ts";
import { typeError } from "../model/errors.ts";
import type { JobDefaults, JobHandlers, Middleware } from "../model/handler.ts";
import { decodeInput, encodeInput } from "../model/input.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import type { Definitions } from "../runtime/context.ts";
import type { HandlerRecord } from "../stores/flow.ts";
import { checkPart, partsOf } from "../stores/optional.ts";
import { isUndeclared, queueDirectory } from "../stores/queue-directory.ts";
import type { Store } from "../stores/store.ts";
import { checkInput } from "../validation/schema.ts";
import {
  describeRecord,
  limitsText,
  mergeRecords,
  ownRecords,
  type QueueLimits,
  type StoredDefaults,
} from "./declarations.ts";
import { composeHandler } from "./execute.ts";
import { withFailureHooks } from "./failure-hook.ts";

/** How long a process relies on the defaults that workers stored. */
const CACHE_MS = 1_000;
/** The same for a handler that no worker has declared yet. */
const UNKNOWN_CACHE_MS = 100;

export function definitionsOf(
  store: Store,
  work: JobHandlers = {},
  middleware: readonly Middleware[] = [],
  queues: QueueLimits = {},
): Definitions {
  const { now } = store;
  const { flow } = partsOf(store);
  const entries = withFailureHooks(work);
  const definitions = entries.map(
    ([name, given]) =>
      [name, typeof given === "function" ? { handler: given, input: undefined } : given] as const,
  );
  const records = ownRecords(definitions, queues);
  if (records.some(({ limits }) => limits)) checkPart(store, "flow");
  if (records.some(({ queue }) => queue)) checkPart(store, "sharedQueues");
  const ownHooks = worksWithHook(records);
  if (ownHooks.size > 0) checkPart(store, "storesFollowUps");
  let storedHooks: typeof ownHooks = new Set();
  const schemas = new Map(definitions.map(([name, { input }]) => [name, input]));
  const own = defaultsByWork(records);
  let stored: typeof own = new Map();
  let directory = queueDirectory(records);
  let queueNames = handlersByQueueName(records);
  let readAt = -Infinity;
  let reading: Promise<void> | undefined;
  const keep = (records: readonly HandlerRecord[]): undefined => {
    stored = defaultsByWork(records);
    storedHooks = worksWithHook(records);
    queueNames = handlersByQueueName(complete(records));
    readAt = performance.now();
  };
  const complete: Definitions["complete"] = (declared) => {
    const byName = new Map(declared.map((record) => [record.work, record]));
    for (const record of records) {
      const before = byName.get(record.work);
      if (before !== undefined && !isUndeclared(before)) continue;
      byName.set(record.work, { ...record, override: before?.override });
    }
    return [...byName.values()];
  };
  const read = async (transaction?: unknown): Promise<void> =>
    keep(await flow.handlers(transaction));
  const isKnown = (name: string): boolean =>
    own.has(name) || performance.now() - readAt < (stored.has(name) ? CACHE_MS : UNKNOWN_CACHE_MS);
  return {
    handlers: new Map(entries.map(([name, given]) => [name, composeHandler(given, middleware)])),
    checkInput(job, index) {
      const refusal = (message: string): Error =>
        typeError("invalidArgument", index === undefined ? message : `jobs[${index}]: ${message}`);
      const [member] = (!own.has(job.work) && queueNames.get(job.work)) || [];
      if (member !== undefined) {
        throw refusal(`work: ${job.work} is a queue: name one of its handlers, such as ${member}`);
      }
      const schema = schemas.get(job.work);
      if (schema === undefined) return undefined;
      // The handler will get what is stored, so that is what the schema must accept.
      const stored = decodeInput(encodeInput({ work: job.work, input: job.input }));
      return checkInput(schema, stored, refusal);
    },
    refresh(works, transaction) {
      if (works?.every(isKnown)) return undefined;
      // A caller's transaction may hold the last connection, so it waits for no other read.
      if (transaction !== undefined) {
        const records = flow.handlersSync?.(transaction);
        return records === undefined ? read(transaction) : keep(records);
      }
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
    defaultsOf: (name) => own.get(name),
    awaitsDefaults({ work, backoffLimit }) {
      if (own.has(work) || stored.has(work) || store.flow === undefined) return undefined;
      return backoffLimit === undefined ? "all" : "exceptBackoffLimit";
    },
    perProcess: new Map(
      records.flatMap(({ work, limits = "{}" }) => {
        const limit: number | undefined = JSON.parse(limits).concurrency?.perProcess;
        return limit === undefined ? [] : [[work, limit]];
      }),
    ),
    hasOnFailed: (name) => (own.has(name) ? ownHooks : storedHooks).has(name),
    names: () => [...new Set([...own.keys(), ...stored.keys()])],
    complete,
    queueOf: (name) => directory.find(name).name,
    servedQueues() {
      const byQueue = groupBy([...own.keys()], (name) => directory.find(name).name);
      return Array.from(byQueue, ([name, works]) =>
        directory.find(name).isShared ? { name, works } : { name },
      );
    },
    unusedQueues: () =>
      Object.entries(queues).flatMap(([name, limits = {}]) => {
        if (records.some(({ work }) => work === name)) return [];
        const declared = directory.queues.find((one) => one.name === name);
        return declared && declared.declaredLimits === limitsText(limits) ? [] : name;
      }),
    async declare(emit, select = async (names) => names) {
      if (records.length === 0) return;
      const found = await flow.handlers();
      directory = queueDirectory(complete(found));
      const before = new Map(found.map((record) => [record.work, record]));
      const differs = (record: HandlerRecord): boolean => {
        const other = before.get(record.work);
        if (other === undefined || other.queue !== record.queue) return true;
        return describeRecord(other) !== describeRecord(record);
      };
      const differing = mergeRecords(records, found).filter(differs);
      if (differing.length === 0) return;
      const selected = new Set(await select(differing.map(({ work }) => work)));
      const changed = differing.filter(({ work }) => selected.has(work));
      if (changed.length === 0) return;
      await flow.saveHandlers(changed);
      const others = found.filter(({ work }) => !selected.has(work));
      directory = queueDirectory(complete([...others, ...changed]));
      for (const record of changed) {
        const { work } = record;
        const other = before.get(work);
        if (other === undefined || isUndeclared(other)) continue;
        const [from, to] = [other, record].map(describeRecord);
        const message = `${work} changed from ${from} to ${to}`;
        emit({ type: "work.changed", at: now(), work, message });
      }
    },
  };
}

/** The shared queues that are not named after a handler. */
const handlersByQueueName = (
  records: readonly HandlerRecord[],
): ReadonlyMap<string, readonly string[]> =>
  new Map(
    queueDirectory(records)
      .queues.filter(({ name, handlers }) => !handlers.includes(name))
      .map(({ name, handlers }) => [name, handlers]),
  );

const storedDefaultsOf = ({ defaults = "{}" }: HandlerRecord): StoredDefaults =>
  JSON.parse(defaults);

const worksWithHook = (records: readonly HandlerRecord[]): ReadonlySet<string> =>
  new Set(records.filter((one) => storedDefaultsOf(one).hasOnFailed).map(({ work }) => work));

function defaultsByWork(
  records: readonly HandlerRecord[],
): ReadonlyMap<string, JobDefaults | undefined> {
  return new Map(
    records
      .filter(({ isQueueOnly }) => !isQueueOnly)
      .map((record) => {
        const { hasOnFailed: _, ...defaults } = storedDefaultsOf(record);
        return [record.work, Object.keys(defaults).length === 0 ? undefined : defaults];
      }),
  );
}
