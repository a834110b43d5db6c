// The reads of `InternalWaits` for any store. A caller's own store is read through `WaitStore`.

import type { JobKey, JobRecord } from "../model/records.ts";
import { type ChildSummaries, summarizeChildren } from "../stores/child-summaries.ts";
import { internalOf } from "../stores/internal.ts";
import type { Store } from "../stores/store.ts";
import type { UnreadMessage } from "../stores/waits.ts";
import { partsOf } from "./fallbacks.ts";
import { mailboxOf } from "./mailbox.ts";

/** The unread messages of a Job without their values, oldest first. */
export function unreadMessages(store: Store, job: JobRecord): Promise<readonly UnreadMessage[]> {
  return mailboxOf(store).unread(job);
}

/**
 * The children of one call, in any order. Results are omitted if their total exceeds `maxBytes`.
 */
export async function readChildren(
  store: Store,
  parent: JobKey,
  call: string,
  maxBytes: number,
): Promise<ChildSummaries> {
  const { waits } = partsOf(store);
  const own = internalOf(store).waits;
  if (own?.replaces.children === waits.children) return own.children(parent, call, maxBytes);
  return summarizeChildren(await waits.children(parent, call, maxBytes), maxBytes);
}
