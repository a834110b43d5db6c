// Provides `InternalStore.pauses` for any store. For a caller's own store, or a `setPause` that a
// wrapper has replaced, it reads the pause and then writes it. `setPause` never shortens a pause,
// so the only effect of a race is that two processes both report that they began the pause.

import type { Scope, WorkPause } from "../stores/flow.ts";
import { internalOf } from "../stores/internal.ts";
import type { Store } from "../stores/store.ts";
import { partsOf } from "./fallbacks.ts";

/**
 * Stores the pause unless the scope has one that lasts as long. True if it was not paused before.
 */
export async function extendPause(store: Store, scope: Scope, pause: WorkPause): Promise<boolean> {
  const own = internalOf(store).pauses;
  const { flow } = partsOf(store);
  if (own?.replaces === flow.setPause) return own.extend(scope, pause);
  const current = (await flow.pauses()).find(
    ({ work, groupKey }) => work === scope.work && groupKey === scope.groupKey,
  );
  if (pause.until > (current?.until ?? -Infinity)) await flow.setPause(scope, pause);
  return current === undefined;
}
