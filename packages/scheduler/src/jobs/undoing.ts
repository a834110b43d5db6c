// While a Job's steps are being undone, a retry would build on them and a deletion would lose them.

import { undoerOf } from "../model/job-state.ts";
import { byKeyText, type JobRecord, keyText } from "../model/records.ts";
import type { WriteStore } from "../stores/store.ts";

/** Why a Job's undoing is not complete. */
export interface OpenUndoing {
  /** `abandoned` if the Job that undoes it was cancelled or deleted. */
  readonly status: "active" | "failed" | "abandoned";
  /** The cause, and what to do. */
  readonly reason: string;
}

/** The Jobs among `records` whose undoing is not complete. Others cost no statement. */
export async function openUndoings(
  store: WriteStore,
  records: readonly JobRecord[],
  transaction?: unknown,
): Promise<ReadonlyMap<JobRecord, OpenUndoing>> {
  const open = records.flatMap((job) => {
    const id = undoerOf(job);
    return id === undefined ? [] : { job, key: { namespace: job.namespace, id } };
  });
  const keys = open.map(({ key }) => key);
  const undoers = byKeyText(keys.length === 0 ? [] : await store.loadJobs(keys, transaction));
  return new Map(
    open.map(({ job, key }) => [job, describe(key.id, undoers.get(keyText(key))?.status)]),
  );
}

function describe(id: string, status: string | undefined): OpenUndoing {
  if (status === "pending" || status === "running")
    return { status: "active", reason: `the Job ${id} is undoing its steps; wait for that Job` };
  if (status === "failed")
    return { status, reason: `the Job ${id} has failed to undo its steps; retry that Job` };
  const what = `the Job ${id} was cancelled or deleted before it had undone its steps`;
  return { status: "abandoned", reason: `${what}; undo the rest by hand, and use rerun` };
}
