import type { HeartbeatRequest, Lease, NodeStatus, RegisterRequest } from "@mesh/protocol";
import { notFound } from "../admission/not-found.ts";
import { readStored } from "../db/json.ts";
import { insertRows } from "../db/rows.ts";
import { NODE, type NodeRecord } from "../db/tables.ts";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import type { FleetSettings } from "../model/settings.ts";
import { serverVersion } from "../model/version.ts";
import { exchangeDeletions } from "../resources/claims.ts";
import { admitAgent, requireOwnAgent } from "./agents.ts";
import { cancelledRuns } from "./cancel-run.ts";
import { applyDeadlines } from "./deadlines.ts";
import { abandonTasks, isPastTolerance } from "./leases.ts";
import { addWithheldSteps, declarationFor } from "./modules.ts";
import { abandonOrphanedRuns, openRunsOf } from "./open-runs.ts";
import { isOutdated, OUTDATED_REASON, outdatedAgent } from "./outdated-agents.ts";
import { findNode, nodeEvent, updateNode } from "./registry.ts";
import { newDescribedAt } from "./replacement.ts";
import { revoking } from "./tokens.ts";

// Registration, heartbeats and removal of nodes.

/** Registers a new or returning node. It is idempotent. */
export async function registerNode(
  fleet: Fleet,
  request: RegisterRequest,
  address?: string,
): Promise<Lease> {
  const { database, scheduler, feed, leases } = fleet;
  const { node: name, labels, capacity, engine, agentVersion, zoneData, protocol = 1 } = request;
  const known = await findNode(fleet, name);
  if (isOutdated(protocol)) {
    if (known !== undefined) await noteOutdatedAgent(fleet, known, request.agentId, protocol);
    throw outdatedAgent(409);
  }
  const seenAt = scheduler.now();
  const described = {
    labels: JSON.stringify(labels),
    engine: JSON.stringify(engine),
    ...capacity,
    agentVersion,
    zoneData,
    protocol,
    agentId: request.agentId,
    offers: request.offers && JSON.stringify(request.offers),
    volumesFolder: request.volumesFolder,
    ...renewal(fleet.settings, seenAt),
  };
  const describedAt = await newDescribedAt(fleet, known, described);
  if (describedAt !== undefined) Object.assign(described, { describedAt });
  if (known === undefined) {
    const declaration = JSON.stringify(await declarationFor(fleet, name, 1));
    const node = { ...described, name, isCordoned: false, generation: 1, declaration };
    const text = `${insertRows(database, database.table("nodes"), NODE)}
      on conflict do nothing returning name`;
    const added = await database.exec(text, [{ columns: NODE, items: [node] }]);
    // Another agent has registered at the same moment.
    if (added.length === 0) return registerNode(fleet, request, address);
  } else {
    await admitAgent(fleet, known, request, address);
    if (isOutdated(known.protocol)) await addWithheldSteps(fleet, name);
    await updateNode(fleet, name, described);
  }
  // A poll of the node's previous agent must not get Jobs for what is no longer offered, and other
  // agents must learn that this node can take over their tasks.
  if (describedAt !== undefined) await database.notify("changes");
  leases.seen(name, seenAt);
  if (!known?.isReady) {
    const how = known === undefined ? "joins" : "is back";
    feed.emit(nodeEvent(name, "node.joined", `${how}, with ${engine.kind} ${engine.version}`));
  }
  return leaseOf(fleet);
}

/**
 * Counts a refused registration as a heartbeat of an unhealthy node. Operators then see the cause,
 * and the node's tasks wait for the results in its journal instead of counting as lost.
 */
async function noteOutdatedAgent(
  fleet: Fleet,
  node: NodeRecord,
  agentId: string | undefined,
  protocol: number,
): Promise<void> {
  // An outdated clone must not disturb the node of a current agent.
  if (!isOutdated(node.protocol) && node.agentId !== agentId) return;
  if (node.protocol !== protocol) await updateNode(fleet, node.name, { protocol });
  const none = { generation: 0, applied: false, current: false, problems: [] };
  const status = readStored<NodeStatus>(node.status, none);
  await renewLease(fleet, node, { ...status, unhealthy: OUTDATED_REASON });
}

/** Renews the lease, stores what the node reports, and names the claims that it must delete. */
export async function acceptHeartbeat(fleet: Fleet, request: HeartbeatRequest): Promise<Lease> {
  const node = await requireOwnAgent(fleet, request);
  await renewLease(fleet, node, request.status);
  const deletions = await exchangeDeletions(fleet, request);
  const openRuns = await openRunsOf(fleet, node.name);
  const cancelRuns = openRuns && (await cancelledRuns(fleet, node.name));
  const nextDeadlineAt = await applyDeadlines(fleet, request);
  return {
    ...leaseOf(fleet),
    ...(nextDeadlineAt && { nextDeadlineAt }),
    ...deletions,
    ...(openRuns && { openRuns }),
    ...(cancelRuns && { cancelRuns }),
  };
}

/** Stores a heartbeat with the node's status, and emits the events for what has changed. */
async function renewLease(fleet: Fleet, known: NodeRecord, status: NodeStatus): Promise<void> {
  const { name } = known;
  const seenAt = fleet.scheduler.now();
  const { unhealthy } = status;
  await updateNode(fleet, name, {
    ...renewal(fleet.settings, seenAt),
    status: JSON.stringify(status),
    unhealthy,
    unhealthyAt: unhealthy === undefined ? undefined : (known.unhealthyAt ?? seenAt),
  });
  fleet.leases.seen(name, seenAt);
  if (!known.isReady || unhealthy !== known.unhealthy) await fleet.database.notify("changes");
  if (!known.isReady) fleet.feed.emit(nodeEvent(name, "node.joined", "is back"));
  if (unhealthy !== known.unhealthy) fleet.feed.emit(healthEvent(name, unhealthy));
  for (const event of statusEvents(name, known.status, status)) fleet.feed.emit(event);
}

/** The fields of a node that a heartbeat sets. */
function renewal(settings: FleetSettings, seenAt: number): Partial<NodeRecord> {
  const { leaseSeconds, disconnectToleranceSeconds = leaseSeconds } = settings;
  const toleranceMs = Math.ceil(disconnectToleranceSeconds * 1000);
  const leaseMs = Math.ceil(leaseSeconds * 1000);
  return { seenAt, isReady: true, isLost: false, silentMs: 0, leaseMs, toleranceMs };
}

function leaseOf({ settings, scheduler }: Fleet): Lease {
  const { leaseSeconds, disconnectToleranceSeconds } = settings;
  return { leaseSeconds, disconnectToleranceSeconds, serverVersion, serverTime: scheduler.now() };
}

function healthEvent(node: string, unhealthy: string | undefined) {
  if (unhealthy === undefined) return nodeEvent(node, "node.healthy", "is healthy again");
  return nodeEvent(node, "node.unhealthy", `is unhealthy, and gets no new tasks: ${unhealthy}`);
}

/** The events for a changed status: the node became current, or has new problems. */
function statusEvents(node: string, before: string | undefined, status: NodeStatus) {
  const old = readStored<NodeStatus | undefined>(before, undefined);
  const { generation, applied, current, problems } = status;
  const becameCurrent = applied && current && !(old?.current && old.generation === generation);
  const known = new Set(old?.problems.map((problem) => JSON.stringify(problem)));
  return [
    ...(becameCurrent
      ? [
          nodeEvent(node, "node.current", `is current with generation ${generation}`, {
            generation,
          }),
        ]
      : []),
    ...problems
      .filter((problem) => !known.has(JSON.stringify(problem)))
      .map(({ module, key, code, message }) => {
        const where = key === undefined ? module : `${module}, ${key}`;
        return nodeEvent(node, "node.problem", `has a problem with ${where}: ${message}`, { code });
      }),
  ];
}

/** Removes a node whose lease has ended, with everything that belongs to it. */
export async function removeNode(fleet: Fleet, name: string): Promise<void> {
  const { database, feed, scheduler } = fleet;
  const node = await findNode(fleet, name);
  const placed = node ? await scheduler.assignments.list(name) : [];
  await abandonTasks(
    fleet,
    placed.filter((job) => node && isPastTolerance(node, job)),
  );
  const [nodes, tokens] = [database.table("nodes"), database.table("tokens")];
  await database.transact(async (exec) => {
    const removed = await exec(
      `delete from ${nodes} where name = $1 and not is_ready returning name`,
      [name],
    );
    const isThere = await exec(`select name from ${nodes} where name = $1`, [name]);
    if (isThere.length > 0) {
      const help = `move its work to other nodes with mesh drain ${name}, then stop its agent`;
      throw refusal(409, "node.ready", `the agent of node ${name} is still connected`, help);
    }
    const jobId = (await scheduler.assignments.busyWorkers([name], exec)).get(name);
    if (jobId !== undefined) {
      const help = "try again when the disconnect tolerance of its tasks has passed";
      throw refusal(409, "node.has-tasks", `node ${name} may still run ${jobId}`, help);
    }
    const revoked = await exec(revoking(tokens), [name]);
    if (removed.length + revoked.length === 0) throw await notFound(fleet, "node", name, { exec });
    for (const table of ["assignments", "claims"] as const) {
      await exec(`delete from ${database.table(table)} where node = $1`, [name]);
    }
  });
  await abandonOrphanedRuns(fleet);
  await database.notify("changes");
  feed.emit(nodeEvent(name, "node.removed", "is removed"));
}
