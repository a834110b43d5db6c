// The retention sweep for a store without `InternalStore`, and the released method
// `Store.longKeptJobs`, which only that sweep calls.

import type { JobRecord } from "../model/records.ts";
import { internalOf, type SweepPosition, type SweepStore } from "../stores/internal.ts";
import type { SqlDatabase } from "../stores/sql/dialect.ts";
import { IS_CLAIMED, IS_FINISHED, JOB_COLUMNS, jobOf } from "../stores/sql/job-rows.ts";
import type { Store } from "../stores/store.ts";

/**
 * The store's own `SweepStore`, or a new one on `longKeptJobs` that keeps its positions in memory.
 */
export function sweepsOf(store: Store): SweepStore {
  const own = internalOf(store).sweeps;
  if (own !== undefined) return own;
  const positions = new Map<string, SweepPosition & { readonly settings: string }>();
  return {
    async examine({ status, keepMs, after: afterAt, limit }) {
      const found: JobRecord[] = [];
      let after = { createdAt: afterAt + 1, namespace: "", id: "" } as JobRecord;
      let hasMore = true;
      // Reads on while all Jobs found share one creation time, or the sweep could not advance.
      while (hasMore && found[0]?.createdAt === found.at(-1)?.createdAt) {
        const page = (await store.longKeptJobs?.({ keepMs, after, limit })) ?? [];
        found.push(...page);
        after = page.at(-1) ?? after;
        hasMore = page.length === limit;
      }
      if (found.length === 0) return undefined;
      const jobs = found.filter((job) => job.status === status);
      return { jobs, throughAt: after.createdAt - Number(hasMore), hasMore };
    },
    positions: async (wanted) => [...positions.values()].filter((one) => one.settings === wanted),
    save: async (settings, position) =>
      void positions.set(position.subject, { ...position, settings }),
  };
}

/** `longKeptJobs` on a SQL database. */
export function sqlLongKeptJobs(database: SqlDatabase): NonNullable<Store["longKeptJobs"]> {
  /** $1 is the newest creation time, $2 the retention, $3 to $5 the cursor, $6 the limit. */
  const text = `select ${JOB_COLUMNS}
    from ${database.table("jobs")} j ${database.indexedBy("jobs_newest")}
    where created_at <= $1 and created_at >= $3 and (created_at, namespace, id) > ($3, $4, $5)
      and not ${IS_CLAIMED} and ${IS_FINISHED}
      and wake_at > coalesce(ended_at, created_at) + $2
    order by created_at, namespace, id
    limit $6`;
  return async ({ keepMs, after, limit }) => {
    const { createdAt = Number.MIN_SAFE_INTEGER, namespace = "", id = "" } = after ?? {};
    const values = [database.now() - keepMs, keepMs, createdAt, namespace, id, limit];
    return (await database.run(text, values)).map(jobOf);
  };
}
