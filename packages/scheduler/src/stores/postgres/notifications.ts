import { rangeError } from "../../errors/errors.ts";
import type { Statement } from "../database.ts";
import { type ChangeListener, isJobChange, type JobChanges } from "../job-changes.ts";
import {
  emitter,
  type NewsListener,
  type PeerChannel,
  type StoreWarning,
  type Topic,
} from "../notifications.ts";
import { listenerOf } from "./listener.ts";
import { ignore, type PostgresPool, sizeOf } from "./pool.ts";
import type { PooledSessions } from "./pooled-sessions.ts";
import { nextTick, setTimer } from "./waiting.ts";

/**
 * Notifications of one topic within this interval are merged. Under load, one for each commit would
 * cost more than it helps.
 */
const NOTIFY_MS = 5;
const ALL_TOPICS: readonly Topic[] = ["jobs", "schedules", "changes", "events", "output"];

/**
 * The most characters of handler names in a payload. PostgreSQL allows 8000 bytes, and a character
 * takes up to three.
 */
const MAX_PAYLOAD = 2_500;

/** The topic of messages between workers. */
const PEERS = "peers";

type Works = readonly string[] | undefined;

interface NotificationOptions {
  readonly pool: PostgresPool;
  readonly listen: PostgresPool;
  readonly schema: string;
  readonly sessions: PooledSessions;
  readonly warn: (warning: StoreWarning) => void;
}

/** Notifies listeners in this process directly, and in the others through the database. */
export function notifications({ pool, listen, schema, sessions, warn }: NotificationOptions) {
  const channel = `${schema}_news`;
  const self = Math.random().toString(36).slice(2);
  const listeners = new Set<NewsListener>();
  const warned = new Set<string>();
  /**
   * The topics that were sent within the last `NOTIFY_MS`, each with the handler lists of the
   * notifications that are held back until then.
   */
  const justSent = new Map<Topic, Works[]>();
  let unsubscribe = ignore;
  const messages = emitter<[readonly string[]]>();
  /**
   * The number to send with the next notification about Jobs. Workers compute from it which of them
   * claims.
   */
  let ticket = randomTicket();
  const ownChanges = emitter<Parameters<ChangeListener>>();
  /** The keys of the ended Jobs that wait for an earlier notification of such keys to be sent. */
  const unsentEnds: string[] = [];
  let sendingEnds: Promise<void> = Promise.resolve();
  const canListen = listen !== pool || sizeOf(pool) > 1;
  const isListening = (): boolean => listenerOf(listen).isListening?.(channel) ?? false;
  const callListeners: NewsListener = (...news) => {
    for (const listener of listeners) listener(...news);
  };
  /** Sends a notification, and ignores errors: without it, a Job only waits for the next poll. */
  const send = (payload: string): Promise<void> =>
    sessions
      .withSession(({ execBare }) => execBare(...statement(channel, payload)))
      .then(ignore, ignore);
  const subscribe = (): (() => void) =>
    listenerOf(listen).subscribe({
      channel,
      pool,
      exec: sessions.exec,
      onNotification(payload) {
        const { topic, sender, number, list } = parsePayload(payload);
        if (topic === PEERS) messages.emit(list ?? []);
        else if (sender !== self && !isJobChange(topic))
          callListeners(topic as Topic, list, number);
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
    void send(payloadOf(topic, `${self}.${ticket}`, works));
    if (topic === "jobs") ticket += 1;
    setTimer(() => {
      justSent.delete(topic);
      if (later.length === 0) return;
      notifyOthers(
        topic,
        later.includes(undefined) ? undefined : [...new Set(later.flat() as string[])],
      );
    }, NOTIFY_MS);
  };
  /** Sends ends without the delay of `NOTIFY_MS`, because a caller is waiting for each. */
  const sendEnds = async (): Promise<void> => {
    for (const keys = unsentEnds.splice(0); keys.length > 0;) {
      await send(payloadOf("ended", `${self}.0`, keys.splice(0, countFitting(keys))));
    }
  };
  return {
    jobChanges: {
      announce: ownChanges.emit,
      onOwn: ownChanges.listen,
      onRemote(listener) {
        if (!canListen) return ignore;
        return listenerOf(listen).subscribe({
          channel,
          pool,
          exec: sessions.exec,
          isOptional: true,
          onNotification(payload) {
            const [topic] = payload.split(" ", 1);
            if (!isJobChange(topic)) return;
            const { sender, list } = parsePayload(payload);
            if (sender !== self) listener(topic, list);
          },
          poll: () => listener(),
          warn: ignore,
        });
      },
      isListening,
    } satisfies JobChanges,
    /** The members of `JobFlags` that build a notification in SQL. */
    inSql: {
      sender: `${self}.0`,
      notifyEmitted: (key: string): string => `pg_notify('${channel}',
        'emitted ' || $2::text || ' ' || json_build_array(${key})::text)::text`,
    },
    onNews(listener: NewsListener) {
      if (!canListen) {
        const message = "the pool must have 2 clients or more: one is reserved for notifications";
        throw rangeError("invalidArgument", message);
      }
      if (listeners.size === 0) unsubscribe = subscribe();
      listeners.add(listener);
      return () => {
        if (listeners.delete(listener) && listeners.size === 0) unsubscribe();
      };
    },
    peers: {
      isConnected: isListening,
      send: (message) => send(payloadOf(PEERS, self, message)),
      listen: messages.listen,
    } satisfies PeerChannel,
    /** Resolves once the ends that were notified so far are sent. */
    endsSent: (): Promise<void> => sendingEnds,
    hasListeners: (): boolean => listeners.size > 0,
    /** After a commit: notifies this process at once, and the others soon. */
    async notify(topic: Topic, works: Works): Promise<void> {
      if (topic === "ended") {
        ownChanges.emit(topic, works);
        for (const key of works ?? []) unsentEnds.push(key);
        // A script may exit next, and only a rare poll would find these ends.
        sendingEnds = sendingEnds.then(sendEnds);
        return sendingEnds;
      }
      callListeners(topic, works, ticket);
      const later = justSent.get(topic);
      if (later !== undefined) return void later.push(works);
      notifyOthers(topic, works);
      // Wait one tick, in which the pool hands the notification an idle client. Otherwise a script
      // could end the pool before it is sent.
      await nextTick();
    },
    /** The NOTIFY statement for use inside a transaction. The database delivers it at commit. */
    statement: (topic: Topic, works?: Works) =>
      statement(channel, payloadOf(topic, `-.${randomTicket()}`, works)),
  };
}

const randomTicket = (): number => Math.floor(Math.random() * 1_000_000);

/** Builds a notification's payload: the topic, the sender, and `works` as JSON unless too long. */
function payloadOf(topic: string, sender: string, works: Works): string {
  const names = JSON.stringify(works) ?? "";
  return `${topic} ${sender} ${names.length > MAX_PAYLOAD ? "" : names}`.trim();
}

/** How many of the first `names` fit into one payload; at least one. */
function countFitting(names: readonly string[]): number {
  let length = "[".length;
  const firstLeft = names.findIndex((name) => {
    length += JSON.stringify(name).length + ",".length;
    return length > MAX_PAYLOAD;
  });
  return firstLeft < 0 ? names.length : Math.max(firstLeft, 1);
}

function parsePayload(payload: string) {
  const [topic, origin = "", ...rest] = payload.split(" ");
  const [, sender, digits] = /^(.*)\.(\d{1,15})$/.exec(origin) ?? [];
  return {
    topic,
    sender,
    number: digits ? Number(digits) : undefined,
    list: listIn(rest.join(" ")),
  };
}

/**
 * Parses the handler names in a payload. Anyone can send on a channel, so anything but a JSON array
 * yields undefined, which means all handlers.
 */
function listIn(text: string): Works {
  try {
    const works: unknown = text === "" ? undefined : JSON.parse(text);
    return Array.isArray(works) ? works : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Builds the NOTIFY statement. It selects 1, because Prisma cannot read the void of `pg_notify`.
 */
function statement(channel: string, payload: string): Statement {
  return ["select 1 as sent from pg_notify($1, $2)", [channel, payload]];
}
