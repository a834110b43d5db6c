import type { NewsListener, PeerChannel, Topic } from "../src/stores/notifications.ts";
import type { InternalStore } from "../src/stores/store.ts";
import type { Database } from "./databases.ts";
import { interceptAll } from "./intercept-all.ts";
import type { Channel } from "./notifications.ts";
import type { Process } from "./process.ts";
import type { Timeline } from "./timeline.ts";

/** The least time of a request, and of a reply. */
const LATENCY_MS = 0.3;
/** Keeps rounding from swapping two notifications. */
const ORDER_MS = 0.001;
/** The methods that send nothing, or that cannot cross a network. */
const LOCAL = /^(now|clock\..*|jobChanges\.(on|is).*|transactions\.(bind|track))$/;
const TOPICS: readonly Topic[] = ["jobs", "schedules", "changes", "events", "output"];

/** What is wrong with the network of one machine. Times are on the timeline. */
export interface Conditions {
  /** Each request and each reply takes up to this much longer. */
  delayMs: number;
  offlineUntil: number;
  /** This many of the next requests have their effect, and then fail. */
  lostReplies: number;
}

export interface Link {
  readonly store: InternalStore;
  /** Open stores and subscriptions. */
  countConnections(): number;
  /** After an outage, a listener on PostgreSQL is told that it may have missed anything. */
  reconnect(): void;
  /** Ends the subscriptions of a process that is gone. */
  disconnect(): void;
}

interface LinkOptions {
  readonly timeline: Timeline;
  readonly conditions: Conditions;
  readonly track: Database["track"];
  /** Absent if workers form no rotation. */
  readonly channel?: Channel | undefined;
  /** Called with the name of each method that the process calls. */
  readonly onRequest?: (name: string) => void;
  readonly onFailure: () => void;
  /** Called with the time that the database took for an exchange. */
  readonly onExchange: (ms: number) => void;
}

/** The database as one process reaches it. Requests can overtake each other, as in a pool. */
export function connect(server: InternalStore, process: Process, options: LinkOptions): Link {
  const { timeline, conditions, track, channel, onRequest, onFailure, onExchange } = options;
  let openStores = 0;
  let deliveredAt = 0;
  /** By the function that ends it. */
  const subscriptions = new Map<() => void, NewsListener>();
  const latencyMs = (): number => LATENCY_MS + timeline.random() * conditions.delayMs;
  const isOffline = (): boolean => timeline.now() < conditions.offlineUntil;
  const arrive = (): Promise<void> => new Promise((resolve) => process.after(latencyMs(), resolve));

  async function send(request: () => Promise<unknown>, name: string): Promise<unknown> {
    onRequest?.(name);
    // The request arrives even if its process has crashed meanwhile.
    await timeline.sleep(latencyMs());
    const arrivedAt = timeline.now();
    const reply = isOffline() ? undefined : track(request());
    await reply?.catch(() => undefined);
    if (name === "exchange") onExchange(timeline.now() - arrivedAt);
    await arrive();
    if (reply !== undefined && !isOffline() && conditions.lostReplies === 0) return reply;
    conditions.lostReplies = Math.max(0, conditions.lostReplies - 1);
    onFailure();
    throw new process.library.StoreError("unreachable", "the network is down", "try again");
  }

  /** Notifications and messages share one connection, so they keep their order. */
  function deliver(receive: () => void): void {
    if (isOffline()) return;
    deliveredAt = Math.max(deliveredAt, timeline.now() + latencyMs()) + ORDER_MS;
    process.after(deliveredAt - timeline.now(), receive);
  }

  const peersOn = ({ messages }: Channel): PeerChannel => ({
    isConnected: () => subscriptions.size > 0 && !isOffline(),
    async send(message) {
      onRequest?.("announce");
      await timeline.sleep(latencyMs());
      if (!isOffline()) messages.emit(message);
      await arrive();
    },
    listen(listener) {
      let isListening = true;
      const end = messages.listen((message) => deliver(() => isListening && listener(message)));
      return () => {
        isListening = false;
        end();
      };
    },
  });

  const calls = interceptAll(server, (name, proceed) => {
    if (name === "flow.handlersSync") return undefined;
    return LOCAL.test(name) ? proceed() : send(async () => proceed(), name.replace(/.*\./, ""));
  });
  const store: InternalStore = {
    ...calls,
    peers: channel && peersOn(channel),
    onWarning: () => () => {},
    // All processes share one store, which cannot tell who wrote. Without listeners it notifies
    // all.
    wakes: { ...calls.wakes, onWork: () => () => {} },
    async open() {
      await send(async () => undefined, "open");
      openStores += 1;
    },
    async close() {
      openStores -= 1;
    },
    onNews(listener) {
      const onNews = channel?.newsOf(server) ?? server.onNews;
      const end = onNews((...news) => deliver(() => subscriptions.has(end) && listener(...news)));
      subscriptions.set(end, listener);
      return () => void (subscriptions.delete(end) && end());
    },
  };
  return {
    store,
    countConnections: () => openStores + subscriptions.size,
    reconnect() {
      if (channel === undefined) return;
      deliver(() => {
        for (const listener of subscriptions.values()) for (const topic of TOPICS) listener(topic);
      });
    },
    disconnect() {
      for (const end of subscriptions.keys()) end();
    },
  };
}
