import { rangeError } from "../../model/errors.ts";
import type { Run, Statement } from "../database.ts";
import type { NewsListener, StoreWarning, Topic } from "../notifications.ts";
import { listenerOf } from "./listener.ts";
import { ignore, type PostgresPool, sizeOf } from "./pool.ts";
import { nextTick, setTimer } from "./waiting.ts";

/** Under load a notification for each commit would cost more than it helps. */
const NOTIFY_MS = 5;
const ALL_TOPICS: readonly Topic[] = ["jobs", "schedules", "changes", "events", "output"];

/** PostgreSQL allows 8000 bytes, and a character takes up to three. */
const MAX_PAYLOAD = 2_500;

type Works = readonly string[] | undefined;

interface NotificationOptions {
  readonly pool: PostgresPool;
  readonly listen: PostgresPool;
  readonly schema: string;
  readonly run: Run;
  readonly warn: (warning: StoreWarning) => void;
}

/** Notifies listeners in this process directly, and in the others through the database. */
export function notifications({ pool, listen, schema, run, warn }: NotificationOptions) {
  const channel = `${schema}_news`;
  const self = Math.random().toString(36).slice(2);
  const listeners = new Set<NewsListener>();
  const warned = new Set<string>();
  /** What was sent just now, and the handlers of each notification that has arrived since. */
  const justSent = new Map<Topic, Works[]>();
  let unsubscribe = ignore;
  const callListeners = (topic: Topic, works?: Works): void => {
    for (const listener of listeners) listener(topic, works);
  };
  const subscribe = (): (() => void) =>
    listenerOf(listen).subscribe({
      channel,
      pool,
      run,
      onNotification(payload) {
        const [topic, sender, ...works] = payload.split(" ");
        if (sender !== self) callListeners(topic as Topic, worksIn(works.join(" ")));
      },
      poll: () => ALL_TOPICS.forEach((topic) => void callListeners(topic)),
      warn(warning) {
        if (!warned.has(warning.code)) warn(warning);
        warned.add(warning.code);
      },
    });
  const notifyOthers = (topic: Topic, works: Works): void => {
    const later: Works[] = [];
    justSent.set(topic, later);
    // A lost notification delays a Job until the next poll, and never loses it.
    run(...statement(channel, payloadOf(topic, self, works))).catch(ignore);
    setTimer(() => {
      justSent.delete(topic);
      if (later.length === 0) return;
      notifyOthers(
        topic,
        later.includes(undefined) ? undefined : [...new Set(later.flat() as string[])],
      );
    }, NOTIFY_MS);
  };
  return {
    onNews(listener: NewsListener) {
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
    hasListeners: (): boolean => listeners.size > 0,
    /** After a commit: notifies this process at once, and the others soon. */
    async notify(topic: Topic, works: Works): Promise<void> {
      callListeners(topic, works);
      const later = justSent.get(topic);
      if (later !== undefined) return void later.push(works);
      notifyOthers(topic, works);
      // The pool hands out an idle client on the next tick, unless a script has ended it by then.
      await nextTick();
    },
    /** Within a transaction, the database sends it when that is committed. */
    statement: (topic: Topic, works?: Works) => statement(channel, payloadOf(topic, "-", works)),
  };
}

/** The kind, the sender and the handlers as JSON. Earlier releases read only the first two. */
function payloadOf(topic: Topic, sender: string, works: Works): string {
  const names = JSON.stringify(works) ?? "";
  return `${topic} ${sender} ${names.length > MAX_PAYLOAD ? "" : names}`.trim();
}

/** Anyone can send on a channel, so anything but a list stands for all handlers. */
function worksIn(text: string): Works {
  try {
    const works: unknown = text === "" ? undefined : JSON.parse(text);
    return Array.isArray(works) ? works : undefined;
  } catch {
    return undefined;
  }
}

/** `pg_notify` returns void, which Prisma cannot read as a column. */
function statement(channel: string, payload: string): Statement {
  return ["select 1 as sent from pg_notify($1, $2)", [channel, payload]];
}
