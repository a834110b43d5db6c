import { createHash } from "node:crypto";
import { parseScheduleState, type ScheduleState } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import type { WorkSpec } from "./job-state.ts";
import type { JobKey, ScheduleFacts, ScheduleKey, ScheduleRecord } from "./records.ts";

/** With the separator, these fill the 40 characters that a name may have. */
const PREFIX_LENGTH = 22;
const HASH_LENGTH = 16;

/**
 * The stored identity of a schedule. With a key, the stored name is a valid schedule name that ends
 * in a hash, so run ids are distinct and an older release can decide the schedule. The derivation
 * is part of the storage format.
 */
export function identityOf(namespace: string, name: string, key?: string): ScheduleKey {
  if (key === undefined) return { namespace, name };
  const hash = createHash("sha256").update(`${name}\0${key}`).digest("hex");
  const stored = `${name.slice(0, PREFIX_LENGTH)}-k${hash.slice(0, HASH_LENGTH)}`;
  return { namespace, name: stored, declaredName: name, key };
}

type Names = Omit<ScheduleKey, "namespace">;

/** The fields by which events and runs refer to their schedule. */
export function scheduleFields({ name, declaredName = name, key }: Names): {
  readonly schedule: string;
  readonly key?: string;
} {
  return key === undefined ? { schedule: name } : { schedule: declaredName, key };
}

/** A schedule's name and key, for messages. */
export function scheduleLabel({ name, declaredName = name, key }: Names): string {
  return key === undefined ? name : `${declaredName} (${key})`;
}

/** The Job that each run of a schedule creates. The schedule supplies its name. */
export type JobTemplate = Omit<WorkSpec, "name">;

export function stateOf(record: ScheduleRecord): ScheduleState {
  return parseScheduleState(JSON.parse(record.state));
}

/** Adds the run ids that other Jobs already use; undefined if there are none. */
export function withNames(
  facts: readonly ScheduleFacts[],
  taken: readonly JobKey[],
): readonly ScheduleFacts[] | undefined {
  if (taken.length === 0) return undefined;
  return facts.map((one) => ({
    ...one,
    namesInUse: taken.flatMap(({ namespace, id }) =>
      namespace === one.record.namespace ? [id] : [],
    ),
  }));
}

/** An instant in UTC, without its seconds if there are none. */
export const utc = (at: Instant): string => new Date(at).toISOString().replace(/:00\.000Z$/, "Z");
