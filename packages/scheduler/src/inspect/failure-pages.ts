import type { Instant } from "@mesh/input";
import type { JobRecord } from "../model/records.ts";
import { failureGroupOf } from "../stores/listing.ts";
import type { InternalStore } from "../stores/store.ts";

// Reads failed Jobs in a bounded number of pages. The first pages have the newest of all. To go on
// in that order, a store would have to pass every Job of the groups that are no longer wanted. So
// the later pages are shared equally among the other groups, which an index finds by seeking.

export const PAGE = 1_000;
const MAX_PAGES_BY_TIME = 3;
const MAX_PAGES_BY_GROUP = 12;
/** Fewer than those pages hold, so that the newest unread failure of each group is read. */
const MAX_SOUGHT_GROUPS = 10_000;

export interface FailurePage {
  /** Failed Jobs without their attempts. Those of one group are in order, newest first. */
  readonly jobs: readonly JobRecord[];
  /** Whether the group with this `failureGroupOf` may have older failures. */
  hasMore(storeKey: string): boolean;
}

type Position = Pick<JobRecord, "createdAt" | "id">;

/**
 * The failed Jobs that were created since an instant. Between pages, the caller adds to `except`
 * the groups that it needs no more. Returns whether every group has had a turn.
 */
export async function* failurePages(
  store: InternalStore,
  since: Instant,
  except: ReadonlySet<string>,
): AsyncGenerator<FailurePage, boolean> {
  const filter = { only: "failed", since, omitsAttempts: true, limit: PAGE + 1 } as const;
  let after: Position | undefined;
  for (let count = 1; ; count += 1) {
    const page = pageOf(await store.listJobs({ ...filter, after, except: [...except] }));
    after = page.after;
    yield {
      jobs: page.jobs.filter((job) => !except.has(failureGroupOf(job))),
      hasMore: () => page.after !== undefined,
    };
    if (after === undefined) return true;
    if (except.size > 0 || count === MAX_PAGES_BY_TIME) {
      return yield* pagesByGroup(store, { since, after }, except);
    }
  }
}

/** A page, and the cursor of the next if `read` has one Job more than that. */
function pageOf(read: readonly JobRecord[]) {
  const next = read[PAGE];
  if (next === undefined) return { jobs: read, after: undefined };
  // The cursor has no namespace, so it must not fall between Jobs that differ only in that.
  const whole = read.filter(({ id, createdAt }) => id !== next.id || createdAt !== next.createdAt);
  const jobs = whole.length > 0 ? whole : read;
  return { jobs, after: jobs.at(-1) };
}

/** The groups take turns, beginning with the one that has the newest failure. */
async function* pagesByGroup(
  store: InternalStore,
  { since, after }: { readonly since: Instant; readonly after: Position },
  except: ReadonlySet<string>,
): AsyncGenerator<FailurePage, boolean> {
  const groups = await store.failureGroups(since, MAX_SOUGHT_GROUPS);
  let waiting = groups.map((group) => ({ ...group, createdAt: after.createdAt, id: after.id }));
  const exhausted = new Set<string>();
  for (let count = 0; count < MAX_PAGES_BY_GROUP; count += 1) {
    waiting = waiting.filter(({ storeKey }) => !except.has(storeKey));
    const cursors = waiting.splice(0, PAGE);
    if (cursors.length === 0) break;
    const share = Math.floor(PAGE / cursors.length);
    const read = Map.groupBy(
      await store.failuresOfGroups(cursors, since, share + 1),
      failureGroupOf,
    );
    const jobs: JobRecord[] = [];
    for (const cursor of cursors) {
      const own = read.get(cursor.storeKey) ?? [];
      jobs.push(...own.slice(0, share));
      const last = own.length > share ? own[share - 1] : undefined;
      if (last === undefined) exhausted.add(cursor.storeKey);
      else waiting.push({ ...cursor, createdAt: last.createdAt, id: last.id });
    }
    yield { jobs, hasMore: (storeKey) => !exhausted.has(storeKey) };
  }
  return groups.length < MAX_SOUGHT_GROUPS;
}
