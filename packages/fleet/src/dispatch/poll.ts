import type { PollAnswer, PollRequest } from "@mesh/protocol";
import type { NodeRecord } from "../db/tables.ts";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { requireOwnAgent } from "../nodes/agents.ts";
import { resumeLostTasks } from "../nodes/lost-tasks.ts";
import { compareWithAgent } from "../nodes/modules.ts";
import { declarationOf, requireNode, takesTasks, updateNode } from "../nodes/registry.ts";
import { knownNodes } from "../nodes/replacement.ts";
import { stepSecretsOf } from "../nodes/step-secrets.ts";
import { assignmentsOf } from "./assignments.ts";

/** The timeout of a long poll. */
const POLL_SECONDS = 25;

/** Far above any real generation, and low enough that later increments stay exact. */
const HIGHEST_GENERATION = 2 ** 52;

/** The caller of a poll. */
export interface Poller {
  readonly gone: AbortSignal;
  /** Checks the token again, because it may be revoked during a poll. */
  readonly isStillKnown?: (() => Promise<boolean>) | undefined;
}

/** Returns the node's changes as soon as there are some, or its full state at once. */
export async function handlePoll(
  fleet: Fleet,
  request: PollRequest,
  poller: Poller,
): Promise<PollAnswer> {
  const node = await checkedNode(fleet, request);
  const { nodesVersion = node.nodesVersion } = request;
  if (nodesVersion !== node.nodesVersion) await updateNode(fleet, node.name, { nodesVersion });
  if (!request.isCurrent) {
    await resumeLostTasks(fleet, node.name, request.liveTasks ?? []);
    await fleet.polls.assignNow(node);
    return fullResponse(fleet, node, request);
  }
  return waitForChanges(fleet, node, request, poller);
}

/** Returns the node, after holding it if its agent is ahead of the server. */
async function checkedNode(fleet: Fleet, request: PollRequest): Promise<NodeRecord> {
  const { node: name, generation = 0 } = request;
  const node = await requireOwnAgent(fleet, request);
  if (generation <= node.generation && node.hold === undefined) return node;
  if (generation > HIGHEST_GENERATION) {
    const message = `unknown declaration generation ${generation}`;
    const help = "stop the agent, and start it with a new data folder";
    throw refusal(400, "poll.generation", message, help);
  }
  await compareWithAgent(fleet, name, { generation, modules: request.modules });
  return requireNode(fleet, name);
}

/** Whether the agent is sent the node's declaration. */
const needsDeclaration = (node: NodeRecord, generation: number | undefined): boolean =>
  node.hold === undefined && generation !== node.generation;

async function fullResponse(
  fleet: Fleet,
  node: NodeRecord,
  { generation }: PollRequest,
): Promise<PollAnswer> {
  // The version is read first, so that the tasks reflect every node that it stands for.
  const { version: nodesVersion } = await knownNodes(fleet);
  const placed = await fleet.scheduler.assignments.list(node.name);
  const inOrder = [...placed].sort((a, b) => a.createdAt - b.createdAt || (a.id < b.id ? -1 : 1));
  const tasks = await assignmentsOf(fleet, node, inOrder);
  const isNew = needsDeclaration(node, generation);
  const stepSecrets = await stepSecretsOf(fleet, node);
  return {
    isWhole: true,
    nodesVersion,
    ...(stepSecrets && { stepSecrets }),
    ...(isNew ? { declaration: declarationOf(node) } : {}),
    tasks: [...tasks],
  };
}

/** What the node has not received yet: a new declaration, changed secrets, and tasks to stop. */
async function changesFor(
  fleet: Fleet,
  node: NodeRecord,
  { generation, secretsRevision, stopping = [] }: PollRequest,
): Promise<PollAnswer | undefined> {
  const placed = await fleet.scheduler.assignments.listStopping(node.name);
  const tasks = await assignmentsOf(fleet, node, placed);
  const toStop = tasks.filter(({ taskId }) => !stopping.includes(taskId));
  const isNew = needsDeclaration(node, generation);
  const stepSecrets = await stepSecretsOf(fleet, node);
  const sendsSecrets = stepSecrets && (isNew || stepSecrets.revision !== secretsRevision);
  if (toStop.length === 0 && !isNew && !sendsSecrets) return undefined;
  return {
    isWhole: false,
    ...(sendsSecrets && { stepSecrets }),
    ...(isNew ? { declaration: declarationOf(node) } : {}),
    tasks: toStop,
  };
}

async function waitForChanges(
  fleet: Fleet,
  node: NodeRecord,
  request: PollRequest,
  { gone, isStillKnown = async () => true }: Poller,
): Promise<PollAnswer> {
  const isOver = new AbortController();
  let known: NodeRecord | undefined = node;
  const changed = fleet.waits
    .until({
      topic: "changes",
      seconds: POLL_SECONDS,
      async read() {
        const now = known ?? (await requireOwnAgent(fleet, request));
        const isFirst = known !== undefined;
        known = undefined;
        // Placement uses the node's state at the start of the poll, so a change ends the poll.
        const isSame =
          takesTasks(now) === takesTasks(node) &&
          now.offers === node.offers &&
          now.labels === node.labels;
        if (!isSame) isOver.abort();
        const isWatching = !isFirst && request.nodesVersion !== undefined;
        const nodesVersion = isWatching ? (await knownNodes(fleet)).version : request.nodesVersion;
        if (nodesVersion !== request.nodesVersion)
          return { isWhole: false, nodesVersion, tasks: [] };
        return changesFor(fleet, now, request);
      },
      signal: AbortSignal.any([gone, isOver.signal]),
    })
    .finally(() => isOver.abort());
  const jobs = await fleet.polls.waitForJobs(node, isOver.signal);
  isOver.abort();
  const none = { isWhole: false, tasks: [] };
  try {
    const changes = (await changed) ?? none;
    if (!gone.aborted && (await isStillKnown())) {
      return { ...changes, tasks: [...changes.tasks, ...(await assignmentsOf(fleet, node, jobs))] };
    }
  } catch (error) {
    await fleet.scheduler.assignments.release(jobs);
    throw error;
  }
  await fleet.scheduler.assignments.release(jobs);
  return none;
}
