// Everything in which the databases differ. The shared SQL asks these interfaces, and never which
// database it runs on.

import type { Instant } from "@mesh/input";
import type { JobKey, JobRecord, KeptJobs } from "../../model/records.ts";
import type { Columns, Database, Dialect, Row, Run } from "../database.ts";
import type { Exchange, QueueStore } from "../exchange.ts";
import type { FlowTransaction } from "../flow.ts";
import type { ClaimMethods, ClaimOptions } from "../internal.ts";
import type { JobDataStore, NewEdge } from "../job-data.ts";
import type { FilterScan } from "../listing.ts";
import type { RequestScope, RequestStore } from "../requests.ts";
import type { InsertOptions, Store } from "../store.ts";

/** A connection with the whole dialect. `Database` and `Dialect` are its released parts. */
export interface SqlDatabase extends Database, SqlDialect {
  /**
   * Waits until what is visible is as durable as a write would be. For a call that is acknowledged
   * because it finds the rows of an earlier one, whose commit may not have been replicated.
   */
  awaitStandby?(): Promise<void>;
}

export interface SqlDialect extends Dialect {
  /** Several transactions write at once, from processes that each have their own clock. */
  readonly isShared: boolean;
  /** The column that numbers rows in the order of their insertion. */
  readonly seq: string;
  /** The column by which a row is found fastest within one statement. */
  readonly address: string;
  /** Follows a string to compare its bytes, whatever the default collation. */
  readonly bytewise: string;
  /** Follows a `parent_id`, whose own collation would keep the primary key from finding it. */
  readonly asId: string;
  /** The function that returns where a string has a substring, or 0. */
  readonly strpos: string;
  /**
   * A JSON array of two fields in `j.history`: the Job's reason, and the message of its last
   * attempt. Null if there is no history, or it is truncated.
   */
  readonly lastFailure: string;
  /** Holds a lock on the name $1 until commit. Absent where only one transaction writes. */
  readonly lockName?: string;
  /** Absent where nothing can be enqueued from SQL. */
  readonly requests?: RequestSql;
  /** The locking clause, or nothing where no row is ever locked. */
  rowLock(clause: string): string;
  /** A condition: the Job with this key is missing, or an update of it would wait for no lock. */
  isUnlocked(namespace: string, id: string): string;
  /** Whether an open transaction has locked the row `c`. Absent where no row is ever locked. */
  readonly isRowLocked?: string;
  /** Absent where an open transaction keeps all others from deleting. */
  readonly outcomeHold?: OutcomeHold;
  /** Follows a table to name the index that a planner without statistics must use. */
  indexedBy(index: string): string;
  /** Follows a value to test whether `query` returns it. */
  among(query: string): string;
  /** The strings of a JSON array parameter, as rows with the column `value`. */
  jsonValues(parameter: string): string;
  /** The rows of `query` for each row `i` of the first parameter. It needs an alias. */
  forEachRow(columns: Columns, query: string): string;
  /**
   * The addresses of the Jobs that `query` finds for each row of `source`. Absent where a query
   * with `in`, an order and a limit leaves each value's index range once it has enough rows.
   */
  readonly firstOfEach?: (source: string, query: string) => string;
  readonly insertion: Insertion;
  readonly listing: Listing;
  readonly census: CensusSql;
}

/** How a statement sees the calls from SQL that are not converted yet. The arguments are SQL. */
export interface RequestSql {
  readonly table: string;
  /** A condition: the Job with this key has requests that can be converted now. */
  hasRequests(namespace: string, id: string): string;
  /** The same for a unique key. */
  hasKeyRequest(work: string, uniqueKey: string): string;
  /** The `id` and `due_at` of the first request in a group, if it goes before this `seq`. */
  earlierRequest(handlers: string, groupKey: string, seq: string): string;
  /** The Jobs that the requests will become, as the rows of `requested_jobs` at this time. */
  jobs(at: string): string;
  /** The database's time. */
  readonly now: string;
}

/**
 * No deletion sees the dependencies that an open transaction has written. So that transaction holds
 * back the retention of all Jobs that end while it is open.
 */
export interface OutcomeHold {
  /** Takes a hold until commit. It waits for nothing. */
  readonly take: string;
  /** A query for the oldest hold, as the column `hold`. */
  readonly oldest: string;
  /** Whether no hold keeps the finished Job `j`, nor the one in `earlier`, which may have ended. */
  allows(earlier?: string): string;
}

/** The parts of the statement that inserts a batch of Jobs `i`. */
export interface Insertion {
  /** Appended to the columns and the values: `, seq` unless the database numbers rows itself. */
  readonly seq: string;
  readonly batch: string;
  readonly order: string;
  /** A condition that fails the statement if the index of unique keys was dropped. */
  readonly hasKeyIndex: string;
}

/** How Jobs are listed and counted. */
export interface Listing {
  /** Rows of `namespace`, `work`, `status` and `count`. */
  readonly counts: string;
  /** Jobs `j` of `source` that meet the `where` clause: at least the first `count`, with ties. */
  jobs(source: string, query: FilterScan, conditions: string, count: string): string;
  /** The predicate of a partial index for this status, which a statement must repeat. */
  statusPredicate(status: FilterScan["status"]): string;
  /** Whether a scan is certain to find nothing, where finding that out is cheaper. */
  isKnownEmpty?(run: Run, query: FilterScan): Promise<boolean>;
  /** A cheaper source than the jobs table, if there is one. It may read `query.works` from $1. */
  findSource?(run: Run, query: FilterScan): Promise<string | undefined>;
}

/** How queued Jobs `c` are counted. Both statements select `columns`, with $2 as now. */
export interface CensusSql {
  /** Conditions on the last attempt in `c.history`. */
  readonly isSnoozed: string;
  readonly isRetry: string;
  /** The `notBefore` of that attempt. */
  readonly notBefore: string;
  /** Up to $3 Jobs of each handler in $1. */
  queued(columns: string): string;
  /** The Jobs in about $1 blocks that are spread over the table. */
  sample(columns: string): string;
}

/** What a statement has looked up, and how it may convert the requests that it has met. */
export interface Lookup extends RequestScope {
  /** Its transaction, which may hold the last connection. The conversion then runs in it too. */
  readonly within?: Run | undefined;
  /** Set for a read that many Jobs share, which must not wait for a caller's transaction. */
  readonly skipsLocked?: boolean;
}

/** What the SQL store needs of the calls from SQL. */
export interface RequestDriver extends RequestStore {
  /** Is told what `wereSeen` is to return. */
  noteProbe(hasRequests: boolean): void;
  /** Converts the lookup's requests. False if no scheduler is open, or inside a conversion. */
  convertFor(lookup: Lookup): Promise<boolean>;
  /** Whether this is the transaction of a conversion. */
  isConversion(transaction: unknown): boolean;
}

/** The operations that each database implements itself. */
export interface JobDriver {
  /** Wraps the methods for steps and reports in what only this database needs. */
  readonly adaptJobData?: ((data: JobDataStore) => JobDataStore) | undefined;
  readonly requests?: RequestDriver;
  readonly exchange: Exchange;
  readonly wakeGroups: NonNullable<QueueStore["wakeGroups"]>;
  /** The deprecated methods of a transaction. */
  readonly groupClaims: (run: Run) => Pick<FlowTransaction, "groups" | "claim" | "saveTurn">;
  /** Builds the claim methods of the public `Store` on an exchange. */
  readonly claimMethods: (exchange: Exchange, options: ClaimOptions) => ClaimMethods;
  readonly peers?: QueueStore["peers"];
  readonly deleteExpired: ExpiryDriver;
  /** The limits that claims last read for each handler, where this process remembers them. */
  readonly lastLimits?: Map<string, unknown>;
  /** Inserts all Jobs or none in a caller's transaction, and wakes workers after its commit. */
  insertWithin(
    transaction: unknown,
    jobs: readonly JobRecord[],
    options?: InsertOptions,
  ): Promise<readonly Row[]>;
  /** Rejects for a connection on which no transaction is open. */
  checkOpen(transaction: unknown): Promise<void>;
  /** Rejects if a row lock would not outlast its statement. Absent where no row is locked. */
  checkHoldsLocks?(run: Run): Promise<void>;
  /** Where the driver is synchronous, runs a statement in a caller's transaction at once. */
  sendWithin?(transaction: unknown, text: string, values: readonly unknown[]): readonly Row[];
  /** Where the driver is synchronous, deletes those of the Jobs that have expired at once. */
  freeIdsWithin?(transaction: unknown, keys: readonly JobKey[], kept: KeptJobs): void;
  /** Inserts Jobs and, if all of them are new, their edges, in one statement. */
  insertWithEdges?(
    run: Run,
    jobs: readonly JobRecord[],
    edges: readonly NewEdge[],
  ): Promise<readonly Row[]>;
  /** Excludes other transactions that claim for a handler; absent where only one runs at a time. */
  tryLock?(run: Run, work: string): Promise<boolean>;
  /** Waits for the locks of `tryLock`, and holds them until commit. */
  lock?(run: Run, works: readonly string[]): Promise<unknown>;
  /** Replaces the statement `insert` outside a transaction. See `Database.forEnqueue`. */
  insert?(jobs: readonly JobRecord[], isOneCall: boolean): Promise<readonly Row[]>;
  /** A faster insert for Jobs whose ids cannot exist yet. Undefined if it does not apply. */
  insertNew?(jobs: readonly JobRecord[]): Promise<unknown> | undefined;
  /** A faster update for first-attempt successes. Undefined if it does not apply. */
  complete?(
    jobs: readonly JobRecord[],
    onAwaited: () => void,
  ): Promise<readonly JobKey[]> | undefined;
}

type DeleteExpired = NonNullable<Store["deleteExpired"]>;

/** A database's own `deleteExpired`. Returns undefined if it cannot read the page. */
export type ExpiryDriver = (
  query: Parameters<DeleteExpired>[0],
  now: Instant,
) => Promise<Awaited<ReturnType<DeleteExpired>> | undefined>;
