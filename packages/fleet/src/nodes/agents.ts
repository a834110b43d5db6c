import { HEARTBEAT_MS, type RegisterRequest } from "@mesh/protocol";
import type { StoredJob } from "@mesh/scheduler/control-plane";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { jobIdOf, taskIdOf } from "../model/job-ids.ts";
import { abandonTasks, isPastTolerance } from "./leases.ts";
import { isOutdated, outdatedAgent } from "./outdated-agents.ts";
import { nodeEvent, requireNode, updateNode } from "./registry.ts";

// A node belongs to one agent at a time, because two agents would both run its tasks. An agent
// keeps its id when it restarts, and gets another when its machine is rebooted or cloned. After a
// reboot the previous id stays silent.

/** An agent that was refused because the node has another. */
export interface SecondAgent {
  readonly id?: string | undefined;
  readonly address?: string | undefined;
  /** Its first and its latest refusal. */
  readonly firstAt: number;
  readonly lastAt: number;
}

/** A refused agent tries again every two seconds, so after this it has been stopped. */
const STOPPED_AFTER_MS = 15_000;

/** Returns the node if it belongs to the sender. Like an unknown node, another must register. */
export async function requireOwnAgent(
  fleet: Fleet,
  request: { readonly node: string; readonly agentId?: string | undefined },
): Promise<NodeRecord> {
  const node = await requireNode(fleet, request.node);
  if (isOutdated(node.protocol)) throw outdatedAgent(404);
  if (node.agentId === request.agentId) return node;
  const message = `this agent is not registered as node ${node.name}`;
  throw refusal(404, "node.other-agent", message, "run only one agent with this node's name");
}

/** Gives the node to the agent that registers, or throws if another agent may still use it. */
export async function admitAgent(
  fleet: Fleet,
  node: NodeRecord,
  request: RegisterRequest,
  address: string | undefined,
): Promise<void> {
  if (node.agentId === request.agentId) return;
  if ((await canTakeOver(fleet, node, request)) && (await takeOver(fleet, node, request))) {
    return abandonTasks(fleet, await unknownTasks(fleet, node, request));
  }
  await recordRefusal(fleet, node, { id: request.agentId, address });
  const help =
    "if this machine is a clone, give it a node name, a token and a data folder of its own; " +
    "after a reboot or a move, wait until the previous agent's lease and runs have ended";
  throw refusal(409, "node.in-use", `node ${node.name} is in use by another agent`, help);
}

/**
 * The second agent, while it keeps trying and cannot be explained by a reboot. Unless it is a
 * duplicate, it waits for runs of its silent predecessor.
 */
export function secondAgentOf(
  node: NodeRecord,
  now: number,
): (SecondAgent & { readonly isDuplicate: boolean }) | undefined {
  const second = storedSecondAgent(node);
  const isTrying = second !== undefined && now - second.lastAt < STOPPED_AFTER_MS;
  if (!isTrying) return undefined;
  const hasWaitedLong = second.lastAt - second.firstAt > 4 * HEARTBEAT_MS;
  const isDuplicate = ranAtOnce(node, second);
  return isDuplicate || hasWaitedLong ? { ...second, isDuplicate } : undefined;
}

async function canTakeOver(
  fleet: Fleet,
  node: NodeRecord,
  request: RegisterRequest,
): Promise<boolean> {
  const { scheduler } = fleet;
  const { agentId } = request;
  const stored = storedSecondAgent(node);
  const refused = stored?.id === agentId ? stored : undefined;
  if (refused !== undefined && ranAtOnce(node, refused)) {
    return node.isLost && (await scheduler.assignments.list(node.name)).length === 0;
  }
  // A node whose outdated agent had no id is not interrupted by the upgrade, although that cannot
  // be told from an upgraded clone.
  const isUpgrade = node.agentId === undefined;
  if (!isUpgrade && !isSilent(node, refused, scheduler.now())) return false;
  return (await unknownTasks(fleet, node, request)).every((job) => isPastTolerance(node, job));
}

/** Whether the node's agent has missed two heartbeats, and not because the server was away. */
function isSilent(node: NodeRecord, refused: SecondAgent | undefined, now: number): boolean {
  if (!node.isReady) return true;
  const silenceMs = Math.min((node.leaseMs ?? Infinity) / 2, 2 * HEARTBEAT_MS);
  // After an outage, the node's agent gets the time to retry that this one has had.
  const refusedMs = now - (refused?.firstAt ?? now);
  return now - node.seenAt >= silenceMs && refusedMs >= silenceMs / 3;
}

/** The Jobs whose task has started on the node, and is not in the registering agent's journal. */
async function unknownTasks(
  { scheduler }: Fleet,
  node: NodeRecord,
  { startedTasks }: RegisterRequest,
): Promise<readonly StoredJob[]> {
  if (startedTasks === undefined) return [];
  const known = new Set(startedTasks);
  const jobs = await scheduler.assignments.list(node.name);
  return (await scheduler.assignments.readStates(jobs)).flatMap(({ record, state }) => {
    const task = state.tasks.at(-1);
    if (task?.startedAt === undefined) return [];
    return known.has(taskIdOf(record, jobIdOf(record), task.id)) ? [] : [record];
  });
}

/** Returns false if a heartbeat, or a third agent, came first. */
async function takeOver(
  { database, scheduler }: Fleet,
  node: NodeRecord,
  { agentId }: RegisterRequest,
): Promise<boolean> {
  const changed = await database.exec(
    `update ${database.table("nodes")}
      set agent_id = $4, seen_at = $5, second_agent = null
      where name = $1 and seen_at = $2 and coalesce(agent_id, '') = $3 returning name`,
    [node.name, node.seenAt, node.agentId ?? "", agentId ?? null, scheduler.now()],
  );
  if (changed.length === 0) return false;
  // A poll of the previous agent may still be waiting.
  await database.notify("changes");
  return true;
}

async function recordRefusal(
  fleet: Fleet,
  node: NodeRecord,
  agent: Pick<SecondAgent, "id" | "address">,
): Promise<void> {
  const now = fleet.scheduler.now();
  const stored = storedSecondAgent(node);
  const isSame = stored !== undefined && stored.id === agent.id;
  // One is enough to report, and a third must not erase what is known about it.
  if (stored !== undefined && !isSame && now - stored.lastAt < STOPPED_AFTER_MS) return;
  const second: SecondAgent = { ...agent, firstAt: isSame ? stored.firstAt : now, lastAt: now };
  await updateNode(fleet, node.name, { secondAgent: JSON.stringify(second) });
  if (isSame) return;
  const from = agent.address === undefined ? "" : ` from ${agent.address}`;
  const text = `is in use, so another agent${from} is refused`;
  fleet.feed.emit(nodeEvent(node.name, "node.agent-refused", text));
}

/** Whether the node's agent has sent a heartbeat since the second one appeared. */
function ranAtOnce(node: NodeRecord, second: SecondAgent): boolean {
  return node.seenAt > second.firstAt;
}

function storedSecondAgent({ secondAgent }: NodeRecord): SecondAgent | undefined {
  return readStored<SecondAgent | undefined>(secondAgent, undefined);
}
