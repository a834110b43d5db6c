import type { JobKey, ScheduleFacts } from "../model/records.ts";

/** The facts again where other Jobs have the names of new runs; nothing where none have. */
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
