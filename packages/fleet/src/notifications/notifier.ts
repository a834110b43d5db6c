import { setMaxListeners } from "node:events";
import type { ReceiverResult } from "@mesh/protocol";
import type { Columns, Controller, Row } from "@mesh/scheduler/control-plane";
import { insertRows, unqualified } from "../db/rows.ts";
import type { Fleet } from "../model/fleet.ts";
import { NODE_STATE_KINDS } from "../model/notice.ts";
import { clearResolvedAlerts, noteOverdue } from "../problems/overdue.ts";
import {
  type Endpoint,
  endpointsOf,
  type Receiver,
  type Wants,
  wants,
} from "../webhooks/receivers.ts";
import { deliver } from "./delivery.ts";
import { type QueuedNotice, readHappenings } from "./outbox.ts";
import { causeOf, INTERVAL_MS, MAX_INTERVAL_MS } from "./repeats.ts";
import { sendTest } from "./send-test.ts";

const RECEIVER: Columns = [
  ["name", "name", "text"],
  ["wants", "wants", "text"],
  ["seenAt", "seen_at", "bigint"],
];
const MESSAGE: Columns = [
  ["receiver", "receiver", "text"],
  ["scheduleUid", "schedule_uid", "text"],
  ["nextAt", "next_at", "bigint"],
  ["tries", "tries", "int"],
  ["count", "count", "int"],
  ["notice", "notice", "text"],
  ["cause", "cause", "text"],
];
const SUBJECT: Columns = MESSAGE.slice(1, 2);

/** Notifies receivers of problems, and retries until they accept. */
export interface Notifier {
  readonly hasReceivers: boolean;
  /** Registers the receivers. Without any, the triggers write nothing to the outbox. */
  open(): Promise<void>;
  /** Something has happened that may concern receivers. */
  wake(): void;
  /** Does all that is due, once. Returns when to run again. */
  pass(): Promise<number | undefined>;
  /** Sends a test notification to every receiver. */
  test(signal: AbortSignal): Promise<readonly ReceiverResult[]>;
  /** To be called before schedules are decided. */
  noteOverdue(): Promise<void>;
  start(
    startController: (name: string, pass: () => Promise<number | undefined>) => Controller,
  ): void;
  stop(): void;
}

const MINUTE = 60_000;
/** How long a receiver may take to respond. */
const TIMEOUT_MS = 10_000;

export function createNotifier(
  fleet: Fleet,
  receivers: readonly Receiver[],
  timeoutMs = TIMEOUT_MS,
): Notifier {
  const { scheduler } = fleet;
  const stopping = new AbortController();
  const endpoints = endpointsOf(receivers);
  setMaxListeners(endpoints.length, stopping.signal);
  const posts = endpoints.map((endpoint) => ({
    name: `notifying ${endpoint.label}`,
    pass: () => deliver(fleet, endpoint, { stopping: stopping.signal, timeoutMs }),
  }));
  let loops: readonly Controller[] = [];
  const wake = (): void => {
    for (const loop of loops) loop.wake();
  };
  let announcedAt = 0;
  const open = async (): Promise<void> => {
    announcedAt = scheduler.now();
    await announce(fleet, endpoints);
  };
  let tidiedAt = 0;
  const take = async (): Promise<number> => {
    if (scheduler.now() > announcedAt + SEEN_MS) await open();
    // Many runs may fail in a second, and each of them wakes this pass.
    if (Math.abs(scheduler.now() - tidiedAt) >= TIDY_MS) {
      tidiedAt = scheduler.now();
      await noteOverdue(fleet);
      await clearResolvedAlerts(fleet);
      await forgetDelivered(fleet);
    }
    const { isMore, hasNotices } = await takeNotices(fleet);
    if (hasNotices) wake();
    return scheduler.now() + (isMore ? 0 : MINUTE);
  };
  const hasReceivers = receivers.length > 0;
  return {
    hasReceivers,
    open,
    wake,
    async pass() {
      if (!hasReceivers) return undefined;
      const nexts = [await take()];
      for (const { pass } of posts) nexts.push((await pass()) ?? Infinity);
      return Math.min(...nexts);
    },
    test: (signal) => sendTest(fleet, endpoints, { stopping: signal, timeoutMs }),
    noteOverdue: async () => (hasReceivers ? noteOverdue(fleet) : undefined),
    start(startController) {
      if (!hasReceivers) return;
      loops = [
        startController("notices", take),
        ...posts.map(({ name, pass }) => startController(name, pass)),
      ];
    },
    stop: () => stopping.abort(),
  };
}

const TIDY_MS = 5_000;
const SEEN_MS = 10 * MINUTE;
const FORGOTTEN_MS = 24 * 60 * MINUTE;

/** Deletes receivers that no server has announced for a day, and what is queued for them. */
export async function forgetReceivers({ database, scheduler }: Fleet): Promise<void> {
  const { table } = database;
  const before = scheduler.now() - FORGOTTEN_MS;
  const text = `delete from ${table("receivers")} where seen_at < $1 returning name`;
  if ((await database.exec(text, [before])).length === 0) return;
  const known = `select name from ${table("receivers")}`;
  await database.exec(`delete from ${table("messages")} where receiver not in (${known})`, []);
  for (const one of ["happenings", "alerts"] as const) {
    await database.exec(`delete from ${table(one)} where not exists (${known})`, []);
  }
}

/** A delivered message only records when the next may be sent, and how often it was repeated. */
async function forgetDelivered({ database, scheduler }: Fleet): Promise<void> {
  const text = `delete from ${database.table("messages")}
    where count = 0 and next_at < $1 and (sent_cause is null or next_at < $2)`;
  await database.exec(text, [scheduler.now(), scheduler.now() - MAX_INTERVAL_MS]);
}

async function announce(
  { database, scheduler }: Fleet,
  endpoints: readonly Endpoint[],
): Promise<void> {
  const items = endpoints.map(({ name, wants }) => ({
    name,
    wants: JSON.stringify(wants),
    seenAt: scheduler.now(),
  }));
  if (items.length === 0) return;
  const text = `${insertRows(database, database.table("receivers"), RECEIVER)}
    on conflict (name) do update set wants = excluded.wants, seen_at = excluded.seen_at`;
  await database.exec(text, [{ columns: RECEIVER, items }]);
}

/** Turns outbox rows into messages. Rows are deleted first, so only one server queues each. */
async function takeNotices(fleet: Fleet) {
  const { database, scheduler } = fleet;
  const { ids, isMore, notices } = await readHappenings(fleet);
  if (ids.items.length === 0) return { isMore, hasNotices: false };
  const found = await database.exec(
    `select name, wants from ${database.table("receivers")} order by name`,
    [],
  );
  const table = database.table("messages");
  const name = unqualified(table);
  await database.transact(async (exec) => {
    const gone = `delete from ${database.table("happenings")} where id in
      (select cast(i."id" as bigint) from ${database.rows(ids.columns)} i) returning id`;
    const own = new Set((await exec(gone, [ids])).map(({ id }) => String(id)));
    const mine = notices.filter(({ row }) => own.has(row));
    const items = found.flatMap((row) => messagesFor(row, mine, scheduler.now()));
    // A recovery ends the pause between repeated failures.
    const recovered = mine.filter(({ notice }) => notice.type === "recovered");
    const reset = `update ${table}
      set sent_cause = null,
        next_at = case when tries > 0 then next_at else sent_at + ${INTERVAL_MS} end
      where sent_cause is not null
        and schedule_uid in (select i."scheduleUid" from ${database.rows(SUBJECT)} i)`;
    if (recovered.length > 0) await exec(reset, [{ columns: SUBJECT, items: recovered }]);
    if (items.length === 0) return;
    // A new notice waits out neither the backoff of the one it replaces, nor the pause of another
    // cause. A claim has raised `tries`, and ends within the interval, so it is left alone.
    const latest = `case when ${name}.tries > 0 then excluded.next_at + ${INTERVAL_MS}
      when ${name}.sent_cause = excluded.cause then ${name}.next_at
      else coalesce(${name}.sent_at, excluded.next_at) + ${INTERVAL_MS} end`;
    const text = `${insertRows(database, table, MESSAGE)} on conflict (receiver, schedule_uid)
      do update set count = ${name}.count + excluded.count, notice = excluded.notice,
        cause = excluded.cause,
        next_at = case when ${name}.next_at > ${latest} then ${latest} else ${name}.next_at end`;
    await exec(text, [{ columns: MESSAGE, items }]);
  });
  return { isMore, hasNotices: notices.length > 0 };
}

/** One message for each schedule, about the newest notice; the others are counted. */
function messagesFor(row: Row, notices: readonly QueuedNotice[], nextAt: number) {
  const wanted = JSON.parse(row.wants as string) as Wants;
  const messages = new Map<string, { count: number; notice: string; cause: string | undefined }>();
  for (const { scheduleUid, notice, ends } of notices) {
    if (!wants(wanted, notice, ends)) continue;
    // A node's states share one subject, so that a delayed "is back" never follows the next outage.
    const subject = NODE_STATE_KINDS.has(notice.type) ? `node:${notice.node}` : scheduleUid;
    const count = (messages.get(subject)?.count ?? 0) + 1;
    messages.set(subject, { count, notice: JSON.stringify(notice), cause: causeOf(notice) });
  }
  return [...messages].map(([scheduleUid, message]) => ({
    receiver: row.name,
    scheduleUid,
    nextAt,
    tries: 0,
    ...message,
  }));
}
