// What `job` and `waitFor` say about the messages and children of a Job.

import type { JobRecord } from "../model/records.ts";
import { callPrefixOf } from "../model/waits.ts";
import type { InternalStore } from "../stores/store.ts";
import type { JobWithMail } from "../stores/waits.ts";

/** The part of `job` and `waitFor` about messages. */
export interface UnreadView {
  /** The messages that no `receive` has returned, oldest first. Absent if there are none. */
  readonly unreadMessages?: readonly {
    readonly name: string;
    /** The `key` of `send`, shortened if it is long or not printable. `send` takes that too. */
    readonly key?: string;
    readonly sentAt: Date;
  }[];
}

/** The children of all calls of a Job. The other fields add up to `total`. */
export interface ChildCounts {
  readonly total: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly cancelled: number;
  readonly unfinished: number;
  /** Those that no longer exist, so that their status is unknown. Absent if there are none. */
  readonly deleted?: number;
}

export async function unreadView(
  store: InternalStore,
  { record, mayHaveUnread }: Pick<JobWithMail, "record" | "mayHaveUnread">,
): Promise<UnreadView> {
  const unread = mayHaveUnread ? await store.mailbox.unread(record) : [];
  if (unread.length === 0) return {};
  return {
    unreadMessages: unread.map(({ name, key, sentAt }) => ({
      name,
      ...(key !== undefined && { key }),
      sentAt: new Date(sentAt),
    })),
  };
}

/** Counts the stored children, and the rest of the `created` as deleted. Undefined without any. */
export async function childCounts(
  { manage }: InternalStore,
  job: JobRecord,
  created: number,
): Promise<ChildCounts | undefined> {
  const parent = { id: job.id, callPrefix: callPrefixOf(job) };
  const { counts } = await manage.tally({ namespace: job.namespace, parent, order: "asc" });
  const { succeeded = 0, failed = 0, cancelled = 0, pending = 0, running = 0 } = counts;
  const unfinished = pending + running;
  const found = succeeded + failed + cancelled + unfinished;
  // The Job may have made another call since its entries were read.
  const total = Math.max(created, found);
  if (total === 0) return undefined;
  const deleted = total - found;
  return { total, succeeded, failed, cancelled, unfinished, ...(deleted > 0 && { deleted }) };
}
