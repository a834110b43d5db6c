import type { SchedulerEvent } from "../model/events.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { waitAtMost } from "./clock.ts";

/** The caller's `onEvent`, and those of its calls that have not settled. */
export interface EventListener {
  /** Never throws: an error of the listener stops no Job. */
  call(event: SchedulerEvent): void;
  /** Excludes the call that is on the stack, if any, from `drain`: it may wait for the drain. */
  detachCurrent(): void;
  /** Waits for the pending calls and those that they cause, and then forgets the rest. */
  drain(timeoutMs: number): Promise<void>;
}

export function eventListener(onEvent: (event: SchedulerEvent) => unknown): EventListener {
  const pending = new Set<Promise<unknown>>();
  let isDetached = false;
  const allSettled = async (): Promise<void> => {
    while (pending.size > 0) await Promise.all(pending);
  };
  return {
    call(event) {
      const isOuterDetached = isDetached;
      isDetached = false;
      try {
        const result = inNeutralContext(() => {
          const returned = onEvent(event);
          // A lazy thenable, such as an ORM query, starts in the context that resolves it.
          return typeof returned === "object" ? Promise.resolve(returned) : undefined;
        });
        if (result === undefined) return;
        const forget = (): boolean => pending.delete(settled);
        const settled = result.then(forget, forget);
        if (!isDetached) pending.add(settled);
      } catch {
        // As for a rejection.
      } finally {
        isDetached = isOuterDetached;
      }
    },
    detachCurrent() {
      isDetached = true;
    },
    async drain(timeoutMs) {
      if (pending.size === 0) return;
      await waitAtMost(allSettled(), Math.max(0, timeoutMs));
      pending.clear();
    },
  };
}
