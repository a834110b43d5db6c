// Reports Jobs that end with unread messages. `send` must not lock the Job, so this takes two
// steps: a new message makes the resolver watch the Job, and the end of a watched Job causes the
// report.

import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { jobEvent } from "../model/events.ts";
import { factsOf, storedState } from "../model/job-state.ts";
import { type JobRecord, keyText } from "../model/records.ts";
import { describeAddress } from "../model/waits.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import type { JobWithMail } from "../stores/waits.ts";

const MAX_LISTED_NAMES = 10;

/**
 * Reports the unread messages of ended Jobs, and watches for the end of other Jobs that have some.
 * Returns the keys of the Jobs that could not be watched, and must be checked again.
 */
export async function followUnread(
  runtime: WorkerRuntime,
  jobs: readonly JobWithMail[],
): Promise<readonly string[]> {
  const unwatched: JobRecord[] = [];
  for (const { record, mayHaveUnread, isWatched } of jobs) {
    if (!mayHaveUnread) continue;
    if (isTerminalJob(record.status as JobStatus)) await reportUnread(runtime, record);
    else if (!isWatched) unwatched.push(record);
  }
  if (unwatched.length === 0) return [];
  const watched = new Set((await runtime.store.mailbox.watchEnds(unwatched)).map(keyText));
  return unwatched.map(keyText).filter((key) => !watched.has(key));
}

async function reportUnread({ store, emit }: WorkerRuntime, job: JobRecord): Promise<void> {
  const mailbox = store.mailbox;
  const unread = await mailbox.unread(job);
  if (unread.length === 0) return;
  // Store a marker in the mailbox, and report only if it is new, to avoid duplicates. Its name
  // changes only after a manual retry, or when another message is committed.
  const budget = storedState(job).job?.budget?.earlierTasks ?? 0;
  if (!(await mailbox.addMark(job, `unread\n${budget}\n${unread.length}`))) return;
  const byAddress = Map.groupBy(unread, ({ name, key }) => describeAddress(name, key));
  const names = [...byAddress].map(([text, { length }]) =>
    length === 1 ? text : `${text} (${length})`,
  );
  const more = names.splice(MAX_LISTED_NAMES).length;
  const list = names.join(", ") + (more > 0 ? ` and ${more} more` : "");
  const count = unread.length === 1 ? "1 unread message" : `${unread.length} unread messages`;
  const message = `${job.id} has ended with ${count}: ${list}`;
  const { uid } = factsOf(job);
  const event = jobEvent("job.problem", job, { at: store.now(), message });
  emit({ ...event, code: "unreadMessages", ...(uid && { uid }) });
}
