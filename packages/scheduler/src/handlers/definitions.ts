import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import { typeError } from "../model/errors.ts";
import type { JobDefaults, JobHandlers, Middleware, WorkDefinition } from "../model/handler.ts";
import { decodeInput, encodeInput } from "../model/input.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import type { Definitions } from "../runtime/context.ts";
import type { HandlerRecord, WorkerRecord } from "../stores/flow.ts";
import { checkPart, partsOf } from "../stores/optional.ts";
import type { Store } from "../stores/store.ts";
import { checkInput } from "../validation/schema.ts";
import { composeHandler } from "./execute.ts";
import { withFailureHooks } from "./failure-hook.ts";

/** How long a process relies on the defaults that workers stored. */
const CACHE_MS = 1_000;
/** The same for a handler that no worker has declared yet. */
const UNKNOWN_CACHE_MS = 100;
/** A heartbeat further in the future is left over from before the clock was set back. */
const MAX_CLOCK_SKEW_MS = 60_000;

export function definitionsOf(
  store: Store,
  work: JobHandlers = {},
  middleware: readonly Middleware[] = [],
): Definitions {
  const { now } = store;
  const { flow } = partsOf(store);
  const entries = withFailureHooks(work);
  const definitions = entries.map(
    ([name, given]) =>
      [name, typeof given === "function" ? { handler: given, input: undefined } : given] as const,
  );
  const records = definitions.map(([name, definition]) => handlerRecord(name, definition));
  if (records.some(({ limits }) => limits)) checkPart(store, "flow");
  const ownHooks = worksWithHook(records);
  if (ownHooks.size > 0) checkPart(store, "storesFollowUps");
  let storedHooks: typeof ownHooks = new Set();
  const schemas = new Map(definitions.map(([name, { input }]) => [name, input]));
  const own = defaultsByWork(records);
  let stored: typeof own = new Map();
  let readAt = -Infinity;
  let reading: Promise<void> | undefined;
  const keep = (records: readonly HandlerRecord[]): undefined => {
    stored = defaultsByWork(records);
    storedHooks = worksWithHook(records);
    readAt = performance.now();
  };
  const read = async (transaction?: unknown): Promise<void> =>
    keep(await flow.handlers(transaction));
  const isKnown = (name: string): boolean =>
    own.has(name) || performance.now() - readAt < (stored.has(name) ? CACHE_MS : UNKNOWN_CACHE_MS);
  return {
    handlers: new Map(entries.map(([name, given]) => [name, composeHandler(given, middleware)])),
    checkInput(job, index) {
      const schema = schemas.get(job.work);
      if (schema === undefined) return undefined;
      const prefix = index === undefined ? "" : `jobs[${index}]: `;
      // The handler will get what is stored, so that is what the schema must accept.
      const stored = decodeInput(encodeInput({ work: job.work, input: job.input }));
      return checkInput(schema, stored, (message) =>
        typeError("invalidArgument", prefix + message),
      );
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
    async declare(emit, select = async (works) => works) {
      if (records.length === 0) return;
      const before = new Map(
        (await flow.handlers()).map((record) => [record.work, describe(record)]),
      );
      const differing = records.filter((record) => before.get(record.work) !== describe(record));
      if (differing.length === 0) return;
      const selected = new Set(await select(differing.map(({ work }) => work)));
      const changed = differing.filter(({ work }) => selected.has(work));
      if (changed.length > 0) await flow.saveHandlers(changed);
      for (const record of changed.filter(({ work }) => before.has(work))) {
        const { work } = record;
        const message = `${work} changed from ${before.get(work)} to ${describe(record)}`;
        emit({ type: "work.changed", at: now(), work, message });
      }
    },
  };
}

type Contender = Pick<WorkerRecord, "id" | "startedAt" | "works">;

interface OwnershipFacts {
  readonly self: Contender;
  readonly workers: readonly (Contender & Pick<WorkerRecord, "seenAt" | "expiresAt">)[];
  /** `self` has yet to claim its first Job. */
  readonly isStarting: boolean;
  readonly now: Instant;
}

/**
 * The handlers of `self` whose limits and defaults it stores: those for which it is the live worker
 * that started last, with ties going to the greater id. Unless a worker leaves, it gains no others
 * before `until`.
 *
 * A starting worker must not claim before anybody has declared, so it ignores a later one that is
 * still starting too, which shows in the lack of a second heartbeat.
 */
export function decideOwnership({ self, workers, isStarting, now }: OwnershipFacts): {
  readonly owned: readonly string[];
  readonly until: Instant;
} {
  const live = workers.filter(
    ({ seenAt, expiresAt }) => expiresAt > now && seenAt <= now + MAX_CLOCK_SKEW_MS,
  );
  // The others take an unlisted worker for dead, and would revert what it stores.
  if (!isStarting && !live.some(({ id }) => id === self.id)) return { owned: [], until: Infinity };
  const own = new Set(self.works);
  const later = live
    .filter(({ id, startedAt }) =>
      startedAt === self.startedAt ? id > self.id : startedAt > self.startedAt,
    )
    .filter(({ startedAt, seenAt }) => !isStarting || seenAt > startedAt)
    .filter(({ works }) => works.some((work) => own.has(work)));
  const taken = new Set(later.flatMap(({ works }) => works));
  return {
    owned: self.works.filter((work) => !taken.has(work)),
    until: Math.min(...later.map(({ expiresAt }) => expiresAt)),
  };
}

/** Any process can fail a Job at its deadline, so all must know whether `onFailed` follows. */
type StoredDefaults = JobDefaults & { readonly hasOnFailed?: true };

const storedDefaultsOf = ({ defaults = "{}" }: HandlerRecord): StoredDefaults =>
  JSON.parse(defaults);

const worksWithHook = (records: readonly HandlerRecord[]): ReadonlySet<string> =>
  new Set(records.filter((one) => storedDefaultsOf(one).hasOnFailed).map(({ work }) => work));

function handlerRecord(
  work: string,
  definition: Omit<WorkDefinition, "handler" | "input">,
): HandlerRecord {
  const { concurrency, rateLimit, ordered, defaults, onFailed } = definition;
  const json = (value: object): string | undefined =>
    JSON.stringify(value).replace(/^\{\}$/, "") || undefined;
  const limits = json({ concurrency, rateLimit, ordered: ordered || undefined });
  return { work, limits, defaults: json({ ...defaults, hasOnFailed: onFailed && true }) };
}

const describe = ({ limits = "{}", defaults = "{}" }: HandlerRecord): string =>
  `limits ${limits} and defaults ${defaults}`;

function defaultsByWork(
  records: readonly HandlerRecord[],
): ReadonlyMap<string, JobDefaults | undefined> {
  return new Map(
    records.map((record) => {
      const { hasOnFailed: _, ...defaults } = storedDefaultsOf(record);
      return [record.work, Object.keys(defaults).length === 0 ? undefined : defaults];
    }),
  );
}
