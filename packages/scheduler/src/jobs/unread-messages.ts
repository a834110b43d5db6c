// A Job can end with messages that it has never read. `send` must not lock the Job, so the notice
// of a message turns on the notice of the Job's end, and that one causes the event.

import { quote } from "@mesh/input";
import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { mailboxOf } from "../compat/mailbox.ts";
import { groupBy } from "../model/collections.ts";
import { jobEvent } from "../model/events.ts";
import { factsOf, storedState } from "../model/job-state.ts";
import { type JobRecord, keyText } from "../model/records.ts";
import type { Runtime } from "../runtime/context.ts";
import type { JobWithMail } from "../stores/internal.ts";

const MAX_LISTED_NAMES = 10;

/**
 * Reports the unread messages of the Jobs that have ended, and watches the others that have some.
 * Returns the keys of those that must be checked again, because they have just changed.
 */
export async function followUnread(
  runtime: Runtime,
  jobs: readonly JobWithMail[],
): Promise<readonly string[]> {
  const unwatched: JobRecord[] = [];
  for (const { record, mayHaveUnread, isWatched } of jobs) {
    if (!mayHaveUnread) continue;
    if (isTerminalJob(record.status as JobStatus)) await reportUnread(runtime, record);
    else if (!isWatched) unwatched.push(record);
  }
  if (unwatched.length === 0) return [];
  const watched = new Set((await mailboxOf(runtime.store).watchEnds(unwatched)).map(keyText));
  return unwatched.map(keyText).filter((key) => !watched.has(key));
}

async function reportUnread({ store, emit }: Runtime, job: JobRecord): Promise<void> {
  const mailbox = mailboxOf(store);
  const unread = await mailbox.unread(job);
  if (unread.length === 0) return;
  // Another event follows only after a retry, or for a message that is committed later.
  const budget = storedState(job).job?.budget?.earlierTasks ?? 0;
  if (!(await mailbox.addMark(job, `unread\n${budget}\n${unread.length}`))) return;
  const names = [...groupBy(unread, ({ name }) => name)].map(([name, { length }]) =>
    length === 1 ? quote(name) : `${quote(name)} (${length})`,
  );
  const more = names.splice(MAX_LISTED_NAMES).length;
  const list = names.join(", ") + (more > 0 ? ` and ${more} more` : "");
  const count = unread.length === 1 ? "1 unread message" : `${unread.length} unread messages`;
  const message = `${job.id} has ended with ${count}: ${list}`;
  const { uid } = factsOf(job);
  const event = jobEvent("job.problem", job, { at: store.now(), message });
  emit({ ...event, code: "unreadMessages", ...(uid && { uid }) });
}
