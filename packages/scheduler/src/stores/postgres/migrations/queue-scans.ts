// How a claim reads the Jobs of the queue `q`.
//
// Every index of Jobs begins with the handler. A queue that is one handler is read directly. A
// shared queue is read once for each of its handlers, and the results are merged. So no Job names
// its queue, and moving a handler to another queue rewrites none of them.

import { versioned } from "./routine-version.ts";

/** `members` are all handlers of the queue, and `works` those that the claiming worker has. */
type Handlers = "members" | "works";

/** The first rows of an index of Jobs. The table has the alias `j`. */
export interface Scan {
  readonly of: Handlers;
  readonly columns: readonly string[];
  readonly where: string;
  /** Integers, ascending. */
  readonly order: readonly string[];
  readonly limit: string | number;
}

/** The SQL in which the two kinds of queue differ. */
export interface QueueScans {
  readonly schema: string;
  readonly isShared: boolean;
  /** The name, with its schema, of a function that exists for each kind. */
  functionName(name: string): string;
  /** A condition on the column `work`. */
  has(handlers: Handlers): string;
  /** The rows of `query` for each handler, in no order. It gets a condition on `work`. */
  each(handlers: Handlers, query: (isOfHandler: string) => string): string;
  first(scan: Scan): string;
  /** Like `first`, but locks the Jobs and skips those that are locked. They must be due. */
  lockFirst(scan: Scan): string;
}

export const SHARED_SUFFIX = "_shared";
export const UNRESERVED = "(reserved_until is null or reserved_until <= r.expired_by)";
/** For a Job that is found by its address. The addition keeps the planner off the indexes. */
export const IS_STILL_DUE = `due_at + 0 <= r.now and worker is null and ${UNRESERVED}`;

const SKIP_LOCKED = "for update skip locked";

const scanOf = (schema: string, scan: Scan, isOfHandler: string): string =>
  `select ${scan.columns.join(", ")} from ${schema}.jobs j
    where ${isOfHandler} and ${scan.where}
    order by ${scan.order.join(", ")} limit ${scan.limit}`;

export function singleHandlerScans(schema: string): QueueScans {
  const isOfHandler = "work = q.name";
  return {
    schema,
    isShared: false,
    functionName: (name) => `${schema}.${versioned(name)}`,
    has: () => isOfHandler,
    each: (_, query) => query(isOfHandler),
    first: (scan) => scanOf(schema, scan, isOfHandler),
    lockFirst: (scan) => `${scanOf(schema, scan, isOfHandler)} ${SKIP_LOCKED}`,
  };
}

export function sharedQueueScans(schema: string): QueueScans {
  const each: QueueScans["each"] = (handlers, query) =>
    `select part.* from unnest(q.${handlers}) as handler (name),
      lateral (${query("work = handler.name")}) part`;
  const keysOf = ({ order }: Scan): readonly string[] => order.map((_, i) => `key_${i}`);
  const withKeys = ({ columns, order }: Scan): readonly string[] =>
    columns.concat(order.map((key, i) => `${key} as key_${i}`));
  const candidates = (scan: Scan, lock = ""): string =>
    each(scan.of, (one) => `${scanOf(schema, { ...scan, columns: withKeys(scan) }, one)} ${lock}`);
  const merge = (scan: Scan, rows: string): string =>
    `select ${scan.columns.map((column) => column.split(" as ").at(-1)).join(", ")}
      from (${rows}) candidate order by ${keysOf(scan).join(", ")} limit ${scan.limit}`;
  const first = (scan: Scan): string => merge(scan, candidates(scan));
  const hasAll = "(select count(*) from locked) = (select count(*) from wanted)";
  return {
    schema,
    isShared: true,
    functionName: (name) => `${schema}.${versioned(name + SHARED_SUFFIX)}`,
    has: (handlers) => `work = any(q.${handlers})`,
    each,
    first,
    // Locking within each handler's scan locks more Jobs than are needed, so that is done only if
    // another transaction holds one of the first.
    lockFirst: (scan) =>
      merge(
        scan,
        `with wanted as materialized (${first({ ...scan, columns: ["ctid as address"] })}),
          locked as materialized (select ${withKeys(scan).join(", ")} from ${schema}.jobs
            where ctid = any(array(select address from wanted)) and ${IS_STILL_DUE} ${SKIP_LOCKED})
        select * from locked where ${hasAll}
        union all
        select * from (${candidates(scan, SKIP_LOCKED)} offset 0) others where not ${hasAll}`,
      ),
  };
}

/** For a row of `handlers`: the limits in force, as JSON, or an empty string for none. */
export const LIMITS_IN_FORCE =
  "case when h.override = '{}' then '' else coalesce(h.override, h.limits, '') end";

/** The name of the queue that the handler `work` is in. */
export const queueOf = (schema: string, work: string): string =>
  `coalesce((select h.queue from ${schema}.handlers h where h.work = ${work}), ${work})`;
