// The options that protect stored data also apply in processes that do not set them: `keepDays`,
// so that a script deletes nothing early, and `redact`, so that no dashboard shows a hidden field.

import type { Instant } from "@mesh/input";
import { isStoreError } from "../errors/errors.ts";
import { raisedPeriods } from "../jobs/keep-days.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import type { KeepDays } from "../model/writes.ts";
import type { Runtime } from "../runtime/context.ts";
import { REDACT_SETTING, SHARE_MS, type SharedSetting } from "../stores/settings.ts";

/** A hidden field stays hidden, because its Jobs can outlast every process that named it. */
const NEVER = Number.MAX_SAFE_INTEGER;

/** The settings that a process with these options stores at `now`. */
export function settingsOf(
  days: KeepDays,
  redact: readonly string[],
  now: Instant,
): readonly SharedSetting[] {
  const hidden = redact.filter((field) => !field.startsWith("!"));
  const fields = hidden.map((value) => ({ name: REDACT_SETTING, value, expiresAt: NEVER }));
  return [...fields, ...raisedPeriods(days, now)];
}

/**
 * Returns a function that stores this process's settings after `opened`, at most hourly. It serves
 * a process that is not started, and never rejects. After an error the next call tries again,
 * unless the process may only read.
 */
export function settingsRenewer({
  store,
  ownSettings,
}: Runtime): (opened: Promise<void>) => Promise<void> | undefined {
  if (ownSettings().length === 0) return () => undefined;
  let renewedAt = -Infinity;
  const save = (): Promise<void> => store.settings.save(ownSettings());
  const onError = (error: unknown): void => {
    const isReadOnly = isStoreError(error) && /^(notWritable|permissionDenied)$/.test(error.code);
    if (!isReadOnly) renewedAt = -Infinity;
  };
  return (opened) => {
    const now = store.now();
    if (Math.abs(now - renewedAt) < SHARE_MS) return undefined;
    renewedAt = now;
    return inNeutralContext(() => opened.then(save).catch(onError));
  };
}
