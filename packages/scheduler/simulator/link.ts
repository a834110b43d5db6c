import type { Store } from "../src/index.ts";
import type { Database } from "./databases.ts";
import type { Process } from "./process.ts";
import type { Timeline } from "./timeline.ts";

/** The least time of a request, and of a reply. */
const LATENCY_MS = 0.3;
/** The optional parts of a store that cannot cross a network. */
const LOCAL_ONLY = ["database", "onWarning", "bindCall", "handlersSync"];

/** What is wrong with the network of one machine. Times are on the timeline. */
export interface Conditions {
  /** Each request and each reply takes up to this much longer. */
  delayMs: number;
  offlineUntil: number;
  /** This many of the next requests have their effect, and then fail. */
  lostReplies: number;
}

export interface Link {
  readonly store: Store;
  /** Open stores and subscriptions. */
  countConnections(): number;
  /** Ends the subscriptions of a process that is gone. */
  disconnect(): void;
}

interface LinkOptions {
  readonly timeline: Timeline;
  readonly conditions: Conditions;
  readonly track: Database["track"];
  readonly onFailure: () => void;
  /** Called with the time that the database took for an exchange. */
  readonly onExchange: (ms: number) => void;
}

/** The database as one process reaches it. Requests can overtake each other, as in a pool. */
export function connect(server: Store, process: Process, options: LinkOptions): Link {
  const { timeline, conditions, track, onFailure, onExchange } = options;
  let openStores = 0;
  const subscriptions = new Set<() => void>();
  const latencyMs = (): number => LATENCY_MS + timeline.random() * conditions.delayMs;
  const isOffline = (): boolean => timeline.now() < conditions.offlineUntil;
  const arrive = (): Promise<void> => new Promise((resolve) => process.after(latencyMs(), resolve));

  async function send(request: () => Promise<unknown>, name = ""): Promise<unknown> {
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

  function remote<T extends object>(local: T): T {
    // Unlike `Object.keys`, this includes the symbol of the store's internal members.
    const keys = Reflect.ownKeys(local).filter((key) => !LOCAL_ONLY.includes(String(key)));
    const entries = keys.map((key) => {
      const value: unknown = Reflect.get(local, key);
      if (typeof value === "object" && value !== null) return [key, remote(value)];
      if (typeof value !== "function") return [key, value];
      return [key, (...values: unknown[]) => send(async () => value(...values), String(key))];
    });
    return Object.fromEntries(entries);
  }

  const calls = remote(server);
  const { claimJobs, reserveJobs, saveJobs, queues } = calls;
  const store: Store = {
    ...calls,
    queues: queues && { ...queues, replaces: { claimJobs, reserveJobs, saveJobs } },
    now: server.now,
    async open() {
      await send(async () => undefined);
      openStores += 1;
    },
    async close() {
      openStores -= 1;
    },
    onNews(listener) {
      const end = server.onNews((...news) => {
        if (!isOffline()) void arrive().then(() => subscriptions.has(end) && listener(...news));
      });
      subscriptions.add(end);
      return () => void (subscriptions.delete(end) && end());
    },
  };
  return {
    store,
    countConnections: () => openStores + subscriptions.size,
    disconnect() {
      for (const end of subscriptions) end();
    },
  };
}
