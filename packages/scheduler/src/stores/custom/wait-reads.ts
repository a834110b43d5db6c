// The reads of `InternalWaits`, which a caller's own store answers from its `WaitStore`.

import type { JobKey, JobRecord } from "../../model/records.ts";
import { type ChildSummaries, summarizeChildren } from "../child-summaries.ts";
import { internalOf } from "../internal.ts";
import type { Store } from "../store.ts";
import type { UnreadMessage } from "../waits.ts";
import { partsOf } from "./fallbacks.ts";

export type { ChildSummary } from "../child-summaries.ts";

/** The unread messages of a Job without their values, oldest first. */
export async function unreadMessages(
  store: Store,
  job: JobRecord,
): Promise<readonly UnreadMessage[]> {
  const own = internalOf(store).waits;
  if (own !== undefined) return own.unread(job);
  const names = await partsOf(store).waits.unreadNames(job);
  return names.map((name) => ({ name, key: "", sentAt: -Infinity }));
}

/** The children of a call in any order, without results if those have over `maxBytes` in all. */
export async function readChildren(
  store: Store,
  parent: JobKey,
  call: string,
  maxBytes: number,
): Promise<ChildSummaries> {
  const own = internalOf(store).waits?.children;
  if (own !== undefined) return own(parent, call, maxBytes);
  return summarizeChildren(await partsOf(store).waits.children(parent, call, maxBytes), maxBytes);
}
