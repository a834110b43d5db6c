import type { AttributedEvent } from "../events/feed.ts";
import type { Fleet } from "../model/fleet.ts";

/** The actor of the token in the setting `operatorToken`. */
export const OPERATOR = "operator";
/** The actor of a request without a token, in dev mode. */
export const ANONYMOUS = "anonymous";

/**
 * A view of the fleet whose events name `actor`. It is passed down one request's calls, so the
 * controllers that a request wakes, which hold the fleet itself, never inherit the name.
 */
export function actingAs(fleet: Fleet, actor: string): Fleet {
  const { feed, scheduler } = fleet;
  const suffix = actor === ANONYMOUS ? "" : ` (by ${actor})`;
  return {
    ...fleet,
    feed: {
      ...feed,
      emit: (event) => feed.emit({ ...event, actor, message: event.message + suffix }),
    },
    scheduler: scheduler.mapEvents(
      (event): AttributedEvent => ({ ...event, actor, message: event.message + suffix }),
    ),
  };
}
