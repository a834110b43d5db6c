import { rangeError } from "../../errors.ts";
import type { News, StoreWarning } from "../notifications.ts";
import type { Run, Statement } from "../sql/database.ts";
import { listenerOf } from "./listener.ts";
import { ignore, type PostgresPool, sizeOf } from "./pool.ts";
import { setTimer } from "./waiting.ts";

/** Under load a notification for each commit would cost more than it helps. */
const NOTIFY_MS = 5;
const ALL_NEWS: readonly News[] = ["jobs", "schedules", "changes", "events", "output"];

interface NotificationOptions {
  readonly pool: PostgresPool;
  readonly listen: PostgresPool;
  readonly schema: string;
  readonly run: Run;
  readonly warn: (warning: StoreWarning) => void;
}

/** Wakes those who wait, here and, by notifications of the database, in every other process. */
export function notifications({ pool, listen, schema, run, warn }: NotificationOptions) {
  const channel = `${schema}_news`;
  const self = Math.random().toString(36).slice(2);
  const listeners = new Set<(news: News) => void>();
  const warned = new Set<string>();
  /** What was sent just now, and whether there is more of it to send. */
  const justSent = new Map<News, boolean>();
  let unsubscribe = ignore;
  const callListeners = (news: News): void => {
    for (const listener of listeners) listener(news);
  };
  const subscribe = (): (() => void) =>
    listenerOf(listen).subscribe({
      channel,
      pool,
      run,
      onNotification(payload) {
        const [news, sender] = payload.split(" ");
        if (sender !== self) callListeners(news as News);
      },
      poll: () => ALL_NEWS.forEach(callListeners),
      warn(warning) {
        if (!warned.has(warning.code)) warn(warning);
        warned.add(warning.code);
      },
    });
  const notifyOthers = (news: News): void => {
    justSent.set(news, false);
    // A lost notification delays a Job until the next poll, and never loses it.
    run(...statement(channel, `${news} ${self}`)).catch(ignore);
    setTimer(() => {
      const isMore = justSent.get(news);
      justSent.delete(news);
      if (isMore) notifyOthers(news);
    }, NOTIFY_MS);
  };
  return {
    onNews(listener: (news: News) => void) {
      if (listen === pool && sizeOf(pool) === 1) {
        const message = "the pool must have 2 clients or more: one is reserved for notifications";
        throw rangeError("invalidArgument", message);
      }
      if (listeners.size === 0) unsubscribe = subscribe();
      listeners.add(listener);
      return () => {
        if (listeners.delete(listener) && listeners.size === 0) unsubscribe();
      };
    },
    /** What is committed already is news at once here, and soon in other processes. */
    notify(news: News) {
      callListeners(news);
      if (justSent.has(news)) justSent.set(news, true);
      else notifyOthers(news);
    },
    /** Within a transaction, the database sends it when that is committed. */
    statement: (news: News) => statement(channel, news),
  };
}

/** `pg_notify` returns void, which Prisma cannot read as a column. */
function statement(channel: string, payload: string): Statement {
  return ["select 1 as sent from pg_notify($1, $2)", [channel, payload]];
}
