// A Job without a successor fails when its node is lost, although its task may still run there.
// Otherwise a dead machine would leave the Job running for ever.

import { isActive, keyText, type StoredJob } from "@mesh/scheduler/control-plane";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { parseTaskId } from "../model/job-ids.ts";
import { nameOf } from "../model/job-spec.ts";
import { jobEvent } from "../model/job-views.ts";
import { loadJobs, stateOf } from "../resources/job-lookup.ts";
import { findNode, nodeEvent } from "./registry.ts";
import { successorsOf } from "./replacement.ts";

/** Resumes the Jobs that failed as lost although these tasks went on. Returns the tasks' ids. */
export async function resumeLostTasks(
  fleet: Fleet,
  node: string,
  taskIds: readonly string[],
): Promise<readonly string[]> {
  const tasks = taskIds.map((taskId) => ({ taskId, ...parseTaskId(taskId) }));
  const records = await loadJobs(
    fleet,
    tasks.map(({ job }) => job),
  );
  const resumed: string[] = [];
  for (const { taskId, job, index } of tasks) {
    const record = records.get(keyText(job));
    if (record === undefined) {
      const text = `stops task ${taskId}, whose Job was deleted or is newer than a restored backup`;
      fleet.feed.emit(nodeEvent(node, "node.task-unknown", text));
    }
    if (record === undefined || isActive(record)) continue;
    // A Job that has given its name to a newer one was replaced by a person.
    if (record.scheduleUid === undefined && record.id.includes(".")) continue;
    if (!(await fleet.scheduler.jobs.resumeLost(record, { node, index }))) continue;
    const text = `has not failed after all: its attempt went on at node ${node}`;
    fleet.feed.emit(jobEvent(record, "attempt.resumed", text, { node }));
    resumed.push(taskId);
  }
  return resumed;
}

/** Refuses to repeat a Job that failed with its lost node while its attempt may still run. */
export async function requireStopped(fleet: Fleet, record: StoredJob): Promise<void> {
  const state = stateOf(record);
  const { nodeId = "", failureReason } = state?.tasks.at(-1) ?? {};
  const node = failureReason === "nodeLost" ? await findNode(fleet, nodeId) : undefined;
  if (state === undefined || node === undefined || node.isReady) return;
  if ((await successorsOf(fleet, nodeId, [{ record, state }])).get(record) !== "none") return;
  const message = `Job ${nameOf(record)} may still be running on the lost node ${nodeId}`;
  const help = `wait for the node, or if it is gone, run mesh node remove ${nodeId} first`;
  throw refusal(409, "job.maybe-running", message, help);
}
