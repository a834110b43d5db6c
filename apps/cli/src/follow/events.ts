import type { EventView, MeshClient } from "@mesh/protocol";
import type { Ask } from "../client/retry.ts";

const page = 500;

/**
 * The id of the newest event, or 0 without any. Ids increase, so an exponential search finds it in
 * a few dozen requests.
 */
export async function newestEvent(client: MeshClient): Promise<number> {
  const nothingAfter = async (id: number): Promise<boolean> =>
    (await client.events({ after: id, limit: 1, waitSeconds: 0 })).length === 0;
  let low = 0;
  let high = 1;
  if (await nothingAfter(0)) return 0;
  while (!(await nothingAfter(high))) {
    low = high;
    high *= 2;
  }
  // There is something after `low` and nothing after `high`.
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (await nothingAfter(middle)) high = middle;
    else low = middle;
  }
  return high;
}

const SEARCHED_EVENTS = 500;

/** The last few events that `about` picks, oldest first, among the newest 500 there are. */
export async function recentEvents(
  client: MeshClient,
  about: (event: EventView) => boolean,
): Promise<readonly EventView[]> {
  const after = Math.max(0, (await newestEvent(client)) - SEARCHED_EVENTS);
  const events = await client.events({ after, limit: SEARCHED_EVENTS, waitSeconds: 0 });
  return events.filter(about).slice(-10);
}

/**
 * Calls `onEvent` for each event after `after`, in order, until `signal` aborts. An unreachable
 * server ends it with an error, unless `ask` retries.
 */
export async function followEvents(
  client: MeshClient,
  {
    after,
    signal,
    onEvent,
    ask = (question) => question(),
  }: {
    readonly after: number;
    readonly signal: AbortSignal;
    readonly onEvent: (event: EventView) => Promise<void> | void;
    readonly ask?: Ask;
  },
): Promise<void> {
  for (let seen = after; !signal.aborted;) {
    const question = () => client.events({ after: seen, limit: page, waitSeconds: 20, signal });
    const events = await ask(question, signal).catch((error: unknown) => {
      if (signal.aborted) return [];
      throw error;
    });
    for (const event of events) {
      seen = event.id;
      await onEvent(event);
    }
  }
}
