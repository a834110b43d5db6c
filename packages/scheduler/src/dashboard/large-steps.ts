// A step's result can have megabytes. The dashboard shows only its beginning, and searches it for
// hidden values once, instead of for each list that has its Job.

import { parseInPieces } from "../jobs/stored-json.ts";
import { asField } from "../model/journal-entries.ts";
import { type JobRecord, keyText } from "../model/records.ts";
import { formerKindsOf } from "../model/undo-plan.ts";
import type { Outcome } from "../model/values.ts";
import { mapPaced, runPaced } from "../runtime/pacing.ts";
import { isLargeEntry, type ListedValue } from "../stores/job-data.ts";
import type { InternalStore } from "../stores/store.ts";

/** About how much of a large result is shown. */
const SHOWN_CHARACTERS = 4_000;
/** How much text the cache holds, in keys and hidden values. */
const CACHED_CHARACTERS = 32 * 2 ** 20;

/**
 * A copy of a JSON value with only its first items and fields, and a note of how many are left out.
 * A string is kept whole or not at all, because a part of a credential is not recognized as one.
 */
export function beginningOf(whole: unknown): unknown {
  let room = SHOWN_CHARACTERS;
  const copy = (value: unknown): unknown => {
    if (typeof value === "string" && value.length > SHOWN_CHARACTERS)
      return `… ${value.length} characters`;
    room -= typeof value === "string" ? value.length : 4;
    if (typeof value !== "object" || value === null) return value;
    const keys = Object.keys(value);
    const kept: [string, unknown][] = [];
    for (const key of keys) {
      if (room <= 0 || key.length > SHOWN_CHARACTERS) break;
      room -= key.length;
      kept.push([key, copy(Reflect.get(value, key))]);
    }
    if (kept.length < keys.length) kept.push(["…", `… ${keys.length - kept.length} more`]);
    return Array.isArray(value) ? kept.map(([, item]) => item) : Object.fromEntries(kept);
  };
  return copy(whole);
}

/** Returns a function that lists the hidden values in the steps that `values` has left out. */
export function largeStepReader(
  store: InternalStore,
  secretsIn: (value: unknown) => Promise<readonly string[]>,
): (job: JobRecord, values: readonly ListedValue[]) => Promise<readonly string[]> {
  const cache = new Map<string, readonly string[]>();
  let characters = 0;
  return async (job, values) => {
    const times = values.flatMap(({ value, at }) => (value === null ? at : []));
    if (times.length === 0) return [];
    // The times change whenever the Job stores another large step.
    const key = JSON.stringify([keyText(job), job.createdAt, job.facts, times.sort()]);
    const known = cache.get(key);
    if (known !== undefined) return known;
    const former = [...formerKindsOf(job, "undone"), ...formerKindsOf(job, "forgotten")];
    const steps = (await store.jobData.read(job, "step", ...former)).filter(isLargeEntry);
    const inSteps = await mapPaced(steps, async ({ name, value }) => {
      const outcome = (await runPaced(parseInPieces(value))) as Outcome;
      return secretsIn(asField(name, outcome.value));
    });
    const secrets = inSteps.flat();
    if (characters > CACHED_CHARACTERS) {
      cache.clear();
      characters = 0;
    }
    characters += secrets.reduce((sum, { length }) => sum + length, key.length);
    cache.set(key, secrets);
    return secrets;
  };
}
