import { emitter, type NewsListener } from "../src/stores/notifications.ts";
import type { InternalStore } from "../src/stores/store.ts";
import type { Timeline } from "./timeline.ts";

// What PostgreSQL's LISTEN and NOTIFY give the workers of a rotation. A link adds its own faults.

/** The part that all processes of a scenario share. */
export interface Channel {
  /** Every listener gets the messages in one order, also that of their sender. */
  readonly messages: ReturnType<typeof emitter<[readonly string[]]>>;
  /** The store's notifications, each with one ticket for all listeners. */
  newsOf(server: InternalStore): InternalStore["onNews"];
}

export function newChannel({ random }: Timeline): Channel {
  const byServer = new Map<InternalStore, InternalStore["onNews"]>();
  return {
    messages: emitter(),
    newsOf(server) {
      const onNews = byServer.get(server) ?? withTickets(server, random);
      byServer.set(server, onNews);
      return onNews;
    },
  };
}

/** PostgreSQL sends its own. There each sender counts from a random number, so any can be next. */
function withTickets(server: InternalStore, random: () => number): InternalStore["onNews"] {
  if (server.writers > 1) return server.onNews;
  const news = emitter<Parameters<NewsListener>>();
  server.onNews((topic, works) => news.emit(topic, works, Math.floor(random() * 1_000_000)));
  return news.listen;
}
