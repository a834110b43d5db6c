import type { Instant } from "@mesh/input";
import { NO_GROUP } from "../../model/flow-keys.ts";
import type { Exec, Row, Rows } from "../database.ts";
import type { FlowTransaction, RateStarts, WorkPause } from "../flow.ts";
import { select } from "./base/builder.ts";
import { type ClaimStatements, GROUP } from "./claim-statements.ts";
import { groupRecordOf } from "./group-limits.ts";

const groupRows = (keys: readonly string[]): Rows => ({
  columns: GROUP,
  items: keys.map((groupKey) => ({ groupKey })),
});

/**
 * The operations of a `FlowTransaction` that concern claims. `lastLimits` has the limits that were
 * last read for each queue, which stay in force if an operator deletes its row.
 */
export function claimOperations(
  send: Exec,
  sql: ClaimStatements,
  now: () => Instant,
  lastLimits?: Map<string, unknown>,
) {
  return {
    async handler(work) {
      const at = now();
      const [row = {}] = await send(sql.handler, [work, at]);
      const fifoAt = (row.fifo_at ?? Infinity) as Instant;
      const delayedAt = (row.delayed_at ?? Infinity) as Instant;
      const limits = row.limits ?? lastLimits?.get(work);
      lastLimits?.set(work, limits);
      return {
        limits: (limits || undefined) as string | undefined,
        isShared: Boolean(row.is_shared),
        hasPauses: Boolean(row.has_pauses),
        hasGroupLimits: Boolean(row.has_group_limits),
        hasDebouncedJobs: Boolean(row.has_debounced),
        hasUngroupedJobs: fifoAt <= at || row.first_group === NO_GROUP,
        nextDelayedAt: Math.min(delayedAt, fifoAt > at ? fifoAt : Infinity),
      };
    },
    promote: async (work, limit) => void (await send(sql.promote, [work, now(), limit])),
    async countLeases(work, keys) {
      const rows = await (keys === undefined
        ? send(sql.countLeases, [work])
        : send(sql.countLeasesOfGroups, [groupRows([...new Set(keys)]), work]));
      return new Map(rows.map((row) => [row.group_key as string, row.count as number]));
    },
    async pauses(work, keys) {
      const rows = await send(sql.pauses, [groupRows(keys), work, now()]);
      const pauseOf = (row: Row) =>
        ({ until: row.until_at, reason: row.reason ?? undefined }) as WorkPause;
      return new Map(rows.map((row) => [row.group_key as string, pauseOf(row)]));
    },
    async groupLimits(work, keys) {
      const rows = await send(sql.groupLimits, [groupRows(keys), work]);
      return new Map(rows.map(groupRecordOf).map(({ groupKey, limits }) => [groupKey, limits]));
    },
    starts: (work, keys, { after, through }) =>
      select<RateStarts>(send, sql.starts, [groupRows(keys), work, after, through]),
    addStarts: async (work, items) =>
      void (await send(sql.addStarts, [{ columns: GROUP, items }, work])),
    async predecessors({ namespace, id }, isOrdered) {
      const [row] = await send(sql.predecessors, [namespace, id, isOrdered ? 1 : 0]);
      return {
        inGroup: (row?.in_group ?? undefined) as string | undefined,
        sameKey: (row?.same_key ?? undefined) as string | undefined,
        ...(row?.is_locked === true && { isLocked: true }),
      };
    },
  } satisfies Partial<FlowTransaction>;
}
