import type { EventView } from "@mesh/protocol";
import type { SchedulerEvent } from "@mesh/scheduler";
import type { Row } from "@mesh/scheduler/control-plane";
import { dialectOf } from "../db/dialect.ts";
import { readStored } from "../db/json.ts";
import { fromRow, insertRows, selectList } from "../db/rows.ts";
import { type Database, EVENT } from "../db/tables.ts";
import { isFormat1Id } from "../db/upgraded-database.ts";

/** An event before it is stored and gets its id. */
export type NewEvent = Omit<EventView, "id" | "at"> & { readonly at?: number | undefined };

/** An event of the scheduler, with the caller whose request caused it. */
export type AttributedEvent = SchedulerEvent & Pick<EventView, "actor">;

/** The ordered log of events. */
export interface Feed {
  /** Queues an event for the next batch insert. */
  emit(event: NewEvent): void;
  /** Resolves when all emitted events are stored, or after a timeout. */
  settled(): Promise<void>;
  /** Events after an id, oldest first. */
  read(options: { readonly after: number; readonly limit: number }): Promise<readonly EventView[]>;
  /** Removes some of the oldest, if there are too many; true while there may be more. */
  prune(): Promise<boolean>;
}

/** How many events are kept, and how many wait while the database is unavailable. */
const KEPT = 100_000;
const WAITING = 20_000;
const PRUNED = 5_000;
const RETRY_MS = 1_000;
const SETTLE_TIMEOUT_MS = 5_000;

export function createFeed(
  database: Database,
  now: () => number,
  onError: (error: unknown) => void,
): Feed {
  const { exec, transact, table } = database;
  const events = table("events");
  const sql = {
    insert: insertRows(database, events, EVENT),
    read: `select id as "id", ${selectList(EVENT)} from ${events}
      where id > $1 order by id limit $2`,
    prune: `delete from ${events} where id in (select id from ${events}
      where id <= (select max(id) from ${events}) - ${KEPT} order by id limit ${PRUNED})
      returning id`,
  };
  let waiting: (NewEvent & { readonly at: number })[] = [];
  let storing: Promise<void> | undefined;

  const store = async (): Promise<void> => {
    // Batch the events of one event loop turn.
    await new Promise((resolve) => setImmediate(resolve));
    while (waiting.length > 0) {
      const batch = waiting.splice(0, 1000);
      try {
        await transact(async (own) => {
          // Ids must become visible in order, or a reader would skip some.
          await dialectOf(database).serializeInserts(own, events);
          await own(sql.insert, [{ columns: EVENT, items: batch.map(asRow) }]);
        });
        await database.notify("events");
      } catch (error) {
        onError(error);
        waiting = [...batch, ...waiting].slice(-WAITING);
        await new Promise((resolve) => setTimeout(resolve, RETRY_MS).unref());
      }
    }
    storing = undefined;
  };
  return {
    emit({ at = now(), ...event }) {
      waiting.push({ ...event, at });
      storing ??= store();
    },
    async settled() {
      let timer: NodeJS.Timeout | undefined;
      const limit = new Promise<void>((resolve) => {
        timer = setTimeout(resolve, SETTLE_TIMEOUT_MS);
      });
      await Promise.race([storing, limit]);
      clearTimeout(timer);
    },
    async read({ after, limit }) {
      return (await exec(sql.read, [after, limit])).map(viewOf);
    },
    async prune() {
      return (await exec(sql.prune, [])).length === PRUNED;
    },
  };
}

function asRow({ at, type, subject, message, actor, data: details }: NewEvent) {
  const data = actor === undefined ? details : { ...details, actor };
  const { kind, namespace, name } = subject;
  return { at, type, kind, namespace, name, message, data: data && JSON.stringify(data) };
}

function viewOf(row: Row): EventView {
  const { data, at, type, message, ...subject } = fromRow<
    EventView["subject"] & Pick<EventView, "at" | "type" | "message"> & { readonly data?: string }
  >(EVENT, row);
  const { actor, ...details } = readStored<EventView["data"]>(data, undefined) ?? {};
  return {
    id: row.id as number,
    at,
    type,
    subject,
    message,
    ...(typeof actor === "string" ? { actor } : {}),
    ...(data === undefined ? {} : { data: details }),
  };
}

/** An event about the control plane as a whole. */
export function serverEvent(type: string, message: string): NewEvent {
  return { type, subject: { kind: "server", name: "mesh" }, message };
}

/** Converts an event of the scheduler for the feed. */
export function ofScheduler(event: AttributedEvent): NewEvent {
  const { type, at, namespace = "default", schedule, jobId, occurrences, work } = event;
  // In place of a handler's name, a fleet's Job has its encoded demand, which is not for readers.
  const message = type === "job.failed" ? event.message.replace(` (${work})`, "") : event.message;
  const { reason, attempt, exitCode, uid, actor } = event;
  const { firstAt, lastAt, count, countIsExact } = occurrences ?? {};
  const name = jobId?.replace(/\..*$/, "");
  const isOfSchedule = schedule !== undefined;
  const subject = isOfSchedule
    ? { kind: "cronjob" as const, namespace, name: schedule }
    : { kind: "job" as const, namespace, name: name ?? "*" };
  const head = isOfSchedule ? "CronJob" : name === undefined ? "" : "Job";
  const data = {
    jobId: uid === undefined ? jobId : isFormat1Id(uid) ? uid : `${jobId}.${uid}`,
    runName: isOfSchedule ? jobId : undefined,
    reason,
    attempt,
    exitCode,
    firstAt,
    lastAt,
    count,
    countIsExact,
  };
  return {
    type: isOfSchedule ? type.replace(/^schedule\./, "cronjob.") : type,
    at,
    subject,
    message: head === "" ? message : `${head} ${namespace}/${message}`,
    data,
    ...(actor === undefined ? {} : { actor }),
  };
}
