import type { Instant } from "@mesh/input";
import { groupBy, interleave } from "../../model/collections.ts";
import type { JobKey, JobRecord, JobWrite } from "../../model/records.ts";
import type { Row } from "../database.ts";
import {
  type Exchange,
  type ExchangeRequest,
  type ExchangeResult,
  type QueueRequest,
  queueNames,
  type ReservedJob,
  storedFlags,
} from "../exchange.ts";
import type { Scope } from "../flow.ts";
import { INDEX_ORDER, select } from "../sql/builder.ts";
import type { JobDriver, SqlDatabase } from "../sql/dialect.ts";
import { takenJob } from "../sql/job-rows.ts";
import { byKey, updateRows, writeRows } from "../sql/jobs.ts";
import { isUsualSuccess, successValues, writtenBy } from "./batch-writes.ts";
import type { Calls } from "./calls.ts";
import { type Cursor, isRescanDue, positionAt, type Report, readReport, START } from "./cursors.ts";
import { LOCK_TIMEOUT, sqlStateOf } from "./errors.ts";
import { EXCHANGE } from "./migrations/operations.ts";
import type { CallOperation } from "./operations.ts";
import type { Session } from "./session.ts";

/** A result whose row is locked, as by its handler's open transaction, delays claims this long. */
const RESULT_LOCK_MS = 100;
/** The SQL states of a rejected statement, a conflict, a lock timeout and a statement timeout. */
const ROLLED_BACK = /^(2|4|55|57014)/;

interface ExchangeOptions {
  readonly calls: Calls;
  readonly call: CallOperation;
  /** With the name of a queue, the name of its lock. All releases must use the same. */
  readonly lockPrefix: string;
  /** False if the store's clock is a test's, which does not advance during a claim. */
  readonly isClockReal: boolean;
  /** Called before a claim is sent. The result takes the server's time from the response. */
  readonly watchClock: () => (at: Instant) => void;
}

/** What one claim leaves for the next, and a new cursor must not lose. */
interface Memory {
  /** When the reservations of vanished workers, and those whose reply was lost, have all ended. */
  abandonedUntil: Instant;
  /** The last limits of each queue. */
  readonly limits: Map<string, string | undefined>;
}

/** Stores the results and claims with one call of the function `exchange`. */
export function postgresExchange(database: SqlDatabase, options: ExchangeOptions): Exchange {
  const memory: Memory = { abandonedUntil: START, limits: new Map() };

  async function send(session: Session, request: ExchangeRequest): Promise<ExchangeResult> {
    const { writes, worker, started = [] } = request;
    const now = database.now();
    const successes: JobRecord[] = [];
    const others: JobWrite[] = [];
    for (const write of writes) {
      if (isUsualSuccess(nextOf(write), worker)) successes.push(nextOf(write));
      else others.push(write);
    }
    const claim = request.queues.length > 0 ? newClaim(request, now, options, memory) : undefined;
    const values = [
      ...successValues(successes.sort(byKey)),
      others.length > 0 ? writeRows(others) : null,
      started.length > 0 ? updateRows([...started]) : null,
      now + request.leaseMs,
      claim?.argument ?? null,
    ];
    const rows = await options
      .call(session, EXCHANGE, values, writes.length > 0 ? RESULT_LOCK_MS : undefined)
      .catch((error: unknown) => {
        claim?.fail(error);
        throw error;
      });
    const written = writtenBy(rows);
    const completed = written.completed.map((i) => successes[i] as JobRecord);
    const stored = storedOf(writes, completed, others, written.updated);
    const leased = storedFlags(
      started.map((before) => ({ before })),
      written.leased,
    );
    return { stored, leased, ...(claim?.read(rows.slice(1)) ?? { jobs: [], queues: [] }) };
  }

  return (request) =>
    options.calls.withSession((session) =>
      send(session, request).catch(async (error: unknown) => {
        if (sqlStateOf(error) !== LOCK_TIMEOUT || request.writes.length === 0) throw error;
        const stored = request.writes.map(() => false);
        if (request.queues.length === 0) return { stored, jobs: [], queues: [] };
        return { ...(await send(session, { ...request, writes: [], started: [] })), stored };
      }),
    );
}

/** For each write, whether it was stored: as one of the `completed`, or of the `others`. */
function storedOf(
  writes: readonly JobWrite[],
  completed: readonly JobRecord[],
  others: readonly JobWrite[],
  updated: readonly JobKey[],
): readonly boolean[] {
  if (completed.length + updated.length === writes.length) return writes.map(() => true);
  const isUpdated = storedFlags(others, updated);
  const stored = new Set([...completed, ...others.filter((_, i) => isUpdated[i]).map(nextOf)]);
  return writes.map((write) => stored.has(nextOf(write)));
}

const nextOf = ({ next }: JobWrite): JobRecord => next as JobRecord;

/** The argument of the function `claim`, and what to do with its rows or its error. */
function newClaim(
  request: ExchangeRequest,
  now: Instant,
  options: ExchangeOptions,
  memory: Memory,
) {
  const { worker, queues } = request;
  const heldUntil = now + request.leaseMs;
  const handovers = new Set(request.handovers);
  const queueOf = queueNames(queues);
  const ends = groupBy(request.writes.filter(endsAttempt), ({ before }) => queueOf(before.work));
  const freedBy = (name: string): readonly JobRecord[] =>
    (ends.get(name) ?? []).flatMap((write) => (handovers.has(write) ? [] : write.before));
  // An attempt that started under a reservation may never have had a lease.
  const knowsRoom = ({ name, cursor }: QueueRequest): boolean =>
    (cursor as Cursor | undefined)?.full !== undefined &&
    ends.has(name) &&
    freedBy(name).every(({ reservedUntil }) => reservedUntil === undefined);
  const cursors = queues.map(({ cursor }) => cursor as Cursor | undefined);
  const positions = queues.map((queue, i) => positionAt(cursors[i], now, knowsRoom(queue)));
  const argument = JSON.stringify({
    worker,
    now,
    held_until: heldUntil,
    expired_by: request.keepsReservations ? START : now,
    slots: request.slots,
    ahead: request.ahead,
    lock_prefix: options.lockPrefix,
    starts_at_once: request.startsAtOnce === true,
    is_clock_real: options.isClockReal,
    is_rescan: cursors.some((cursor) => isRescanDue(cursor, now)),
    queues: queues.map(
      ({ name, works, running, mayReserve, mayLease = true, successors = 0 }, i) => ({
        name,
        works,
        running_here: running,
        may_reserve: mayReserve,
        may_lease: mayLease,
        successors,
        known_limits: memory.limits.get(name),
        ended:
          positions[i]?.full_under && freedBy(name).map(({ namespace, id }) => ({ namespace, id })),
        ...positions[i],
      }),
    ),
  });
  const [lease, reservation] = [worker, undefined].map((by) => ({
    worker: by,
    at: now,
    until: heldUntil,
  })) as [Hold, Hold];
  const abandonUntil = (at: Instant): void => {
    memory.abandonedUntil = Math.max(memory.abandonedUntil, at);
  };
  const readClock = options.watchClock();
  const read = (rows: readonly Row[]): Omit<ExchangeResult, "stored"> => {
    const byQueue = groupBy(rows.slice(0, -1), (row) => queueOf(row.work as string));
    const inTurns = Array.from(byQueue.values(), (own) =>
      interleave([...groupBy(own, (row) => row.group_key as string).values()]),
    );
    const jobs: readonly ReservedJob[] = interleave(inTurns).map((row) =>
      takenJob(row, row.due_at === null ? lease : reservation),
    );
    const report = JSON.parse(rows.at(-1)?.report as string) as Report;
    readClock(report.at);
    for (const { name, limits } of report.queues) memory.limits.set(name, limits ?? undefined);
    abandonUntil(report.abandonedUntil ?? START);
    // This claim has skipped expired reservations too.
    if (request.keepsReservations) abandonUntil(now + 1);
    const reports = report.queues.map((queue, i) =>
      readReport(report, queue, {
        cursor: cursors[i],
        now,
        jobs: byQueue.get(queue.name)?.length ?? 0,
        abandonedUntil: memory.abandonedUntil,
      }),
    );
    return { jobs, queues: reports };
  };
  const fail = (error: unknown): void => {
    const reserves = request.ahead > 0 || queues.some(({ successors = 0 }) => successors > 0);
    if (reserves && !ROLLED_BACK.test(sqlStateOf(error))) abandonUntil(heldUntil);
  };
  return { argument, read, fail };
}

type Hold = Parameters<typeof takenJob>[1];

const endsAttempt = ({ before }: JobWrite): boolean => before.worker !== undefined;

export function postgresGroupWaker(database: SqlDatabase): JobDriver["wakeGroups"] {
  const text = wakeGroupsStatement(database);
  return (after, limit) => select<Scope>(database.run, text, [after.work, after.groupKey, limit]);
}

/**
 * Gives a turn to each of $3 groups after the handler $1 and group $2, and returns them. It also
 * deletes turns that no claim would, those of handlers without waiting Jobs. Turns that were copied
 * from a cluster with higher transaction ids would always be last, so they get a current one.
 */
function wakeGroupsStatement({ table }: SqlDatabase): string {
  const turns = table("turns");
  const handlers = table("handlers");
  const lastWork = (condition: string): string =>
    `select work from ${turns} where ready_at = 0 and ${condition}
      order by work desc, xid desc, seq desc limit 1`;
  const next = (work: string, groupKey: string): string => `select work, group_key
    from ${table("jobs")}
    where due_at is not null and worker is null and lane = 'sorted'
      and (work, group_key) > (${work}, ${groupKey})
    order by work, group_key limit 1`;
  return `with recursive found(work, group_key, n) as (
      select *, 1 from (${next("$1", "$2")}) first
      union all
      select next.*, n + 1 from found, lateral (${next("found.work", "found.group_key")}) next
      where n < $3),
    woken as (
      insert into ${turns} (work, group_key, first_rank, first_due_at, first_seq)
      select queue, group_key, ${START}, ${START}, 0
      from found, lateral (select coalesce(
        (select h.queue from ${handlers} h where h.work = found.work), work) as queue) named
      where group_key <> '' and (
        select first_rank from ${turns} t
        where t.work = queue and t.group_key = found.group_key and ready_at < 1
        order by xid desc limit 1) is distinct from ${START}),
    ready(work) as (
      (${lastWork("true")})
      union all
      select (${lastWork("work < ready.work")}) from ready where work is not null),
    renumbered as (
      update ${turns} set xid = default where ctid = any(array(
        select copied.ctid from ready, lateral (
          select ctid from ${turns} where work = ready.work and ready_at = 0
            and xid >= (select pg_snapshot_xmax(pg_current_snapshot())::text::bigint)
          order by xid, seq limit 5000 for update skip locked) copied))),
    removed as (
      delete from ${turns} where ctid = any(array(
        select unused.ctid from ready, lateral (
          select ctid from ${turns} where work = ready.work and ready_at = 0
          order by xid, seq limit 5000 for update skip locked) unused
        where (select true
          from (select ready.work union all select work from ${handlers} where queue = ready.work)
            member,
          lateral (select from ${table("jobs")}
            where work = member.work and due_at is not null and worker is null and lane = 'sorted'
            order by group_key desc, -priority::bigint desc limit 1) waiting
          limit 1) is null)))
    select work, group_key as "groupKey" from found
    ${INDEX_ORDER}`;
}

/** Takes the lock named $1 until commit. Its pinned plans hold for the rest of the transaction. */
export const LOCK_QUEUE = `select pg_try_advisory_xact_lock(hashtextextended($1, 0)) as is_locked
  ${INDEX_ORDER}`;

/** Waits for the locks named in the JSON array $1, and holds them until commit. */
export const AWAIT_QUEUES = `select count(pg_advisory_xact_lock(hashtextextended(name, 0)))
  from json_array_elements_text($1::json) name`;
