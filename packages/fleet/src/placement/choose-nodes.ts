import { type NodeState, type PendingTask, placeTasks } from "@mesh/placement";
import { readJob, type StoredJob } from "@mesh/scheduler/control-plane";
import { demandOf, taskOf } from "../model/job-spec.ts";

/** How long a retry waits for a node on which it has not failed, if that one is between polls. */
const OTHER_NODE_MS = 2_000;

interface Candidates {
  /** The nodes that are polling this server. */
  readonly nodes: readonly NodeState[];
  /** All nodes that take tasks, once they have been read. */
  readonly allNodes: readonly NodeState[] | undefined;
  readonly room: (namespace: string) => number;
  readonly now: number;
}

interface Choice {
  readonly chosen: readonly { readonly job: StoredJob; readonly worker: string }[];
  /** Whether a retry was left out to wait for a better node. */
  readonly hasHeld: boolean;
}

/** Chooses a node for each Job that one can take, but holds back a retry that has a better one. */
export function chooseNodes(found: readonly StoredJob[], candidates: Candidates): Choice {
  const { nodes, allNodes, room, now } = candidates;
  const left = new Map<string, number>();
  const allowed = found.filter(({ namespace }) => {
    const count = (left.get(namespace) ?? room(namespace)) - 1;
    left.set(namespace, count);
    return count >= 0;
  });
  const tasks = allowed.map((job, i) => ({
    ...taskOf({ work: String(i), ...demandOf(job.work) }),
    ...retryOf(job),
  }));
  const hasBetterNode = (task: PendingTask, nodeId: string): boolean => {
    const [best] = placeTasks([task], allNodes ?? []).assignments;
    const rank = (node: string): number => task.avoid?.lastIndexOf(node) ?? -1;
    return allNodes === undefined || (best !== undefined && rank(best.nodeId) < rank(nodeId));
  };
  const { assignments } = placeTasks(tasks, nodes);
  const chosen = assignments.flatMap(({ taskId, nodeId }) => {
    const [job, task] = [
      allowed[Number(taskId)] as StoredJob,
      tasks[Number(taskId)] as (typeof tasks)[number],
    ];
    const mayWait = task.avoid?.includes(nodeId) && now < task.dueAt + OTHER_NODE_MS;
    return mayWait && hasBetterNode(task, nodeId) ? [] : { job, worker: nodeId };
  });
  return { chosen, hasHeld: chosen.length < assignments.length };
}

/** The nodes of the Job's earlier attempts, in order, and since when this one is due. */
function retryOf(job: StoredJob): { avoid?: readonly string[]; dueAt: number } {
  if (job.version === 1) return { dueAt: 0 };
  try {
    const { tasks } = readJob(job);
    const { createdAt = 0, notBefore = createdAt } = tasks.at(-1) ?? {};
    return { avoid: tasks.flatMap(({ nodeId }) => nodeId ?? []), dueAt: notBefore };
  } catch {
    // It is reported when its assignment is built.
    return { dueAt: 0 };
  }
}
