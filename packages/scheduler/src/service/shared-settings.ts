// The options that protect stored data also apply in processes that do not set them: `keepDays`,
// so that a script deletes nothing early, and `redact`, so that no dashboard shows a hidden field.

import { withoutShown } from "../inspect/mask.ts";
import { raisedPeriods, SHARE_MS } from "../jobs/keep-days.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import type { Runtime } from "../runtime/context.ts";
import type { InternalStore } from "../stores/store.ts";

const REDACT = "redact";
/** A hidden field stays hidden, because its Jobs can outlast every process that named it. */
const NEVER = Number.MAX_SAFE_INTEGER;
/** How long a dashboard caches the fields that other processes hide. */
const CACHE_MS = 1_000;

/**
 * Returns a function that stores this process's settings after `opened`, at most hourly. It never
 * rejects, because the process may have a read-only role.
 */
export function settingsRenewer(
  { store, ownDays }: Runtime,
  redact: readonly string[] = [],
): (opened: Promise<void>) => Promise<void> | undefined {
  const hidden = redact
    .filter((field) => !field.startsWith("!"))
    .map((value) => ({ name: REDACT, value, expiresAt: NEVER }));
  if (hidden.length + raisedPeriods(ownDays, 0).length === 0) return () => undefined;
  const save = (): Promise<void> =>
    store.settings.save([...hidden, ...raisedPeriods(ownDays, store.now())]).catch(() => undefined);
  let renewedAt = -Infinity;
  const retryAtNextCall = (): void => {
    renewedAt = -Infinity;
  };
  return (opened) => {
    const now = store.now();
    if (Math.abs(now - renewedAt) < SHARE_MS) return undefined;
    renewedAt = now;
    return inNeutralContext(() => opened.then(save, retryAtNextCall));
  };
}

/**
 * Returns a function that lists the entries of `redact` for a dashboard: its own, and the stored
 * ones that it does not show with `!`. The store must be open.
 */
export function redactReader(
  store: InternalStore,
  own: readonly string[],
): () => Promise<readonly string[]> {
  let fields = own;
  let readAt = -Infinity;
  return async () => {
    if (Math.abs(store.now() - readAt) < CACHE_MS) return fields;
    const settings = await store.settings.list();
    const stored = settings.filter(({ name }) => name === REDACT).map(({ value }) => value);
    fields = [...new Set([...own, ...withoutShown(stored, own)])];
    readAt = store.now();
    return fields;
  };
}
