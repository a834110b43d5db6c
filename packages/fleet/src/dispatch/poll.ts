import { createHash } from "node:crypto";
import type { PollAnswer, PollRequest } from "@mesh/protocol";
import * as v from "valibot";
import type { NodeRecord } from "../db/tables.ts";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { refreshDeclaration } from "../nodes/modules.ts";
import { declarationOf, requireNode } from "../nodes/registry.ts";
import { assignmentsOf } from "./assignments.ts";

/** A poll is held at most this long. */
export const POLL_SECONDS = 25;

/** No count of edits comes near it, and above it there is room for all that may follow. */
const HIGHEST_GENERATION = 2 ** 52;

/** Whoever polls. */
export interface Asker {
  readonly gone: AbortSignal;
  /** A poll can last longer than the right to have an answer. */
  readonly isStillKnown?: (() => Promise<boolean>) | undefined;
}

/** What is new for a node, as soon as there is something; or everything, at once. */
export async function answerPoll(
  fleet: Fleet,
  request: PollRequest,
  asker: Asker,
): Promise<PollAnswer> {
  const node = await checkedNode(fleet, request);
  if (!request.isCurrent) {
    await fleet.offers.askNow(node);
    return wholeAnswer(fleet, node, request);
  }
  return waitForChanges(fleet, node, request, asker);
}

/** The node, whose declaration is newer than what it has taken up. */
export async function checkedNode(fleet: Fleet, request: PollRequest): Promise<NodeRecord> {
  const { node: name, generation = 0 } = request;
  const node = await requireNode(fleet, name);
  if (generation <= node.generation) return node;
  if (generation > HIGHEST_GENERATION) {
    const message = `unknown declaration generation ${generation}`;
    const help = "stop the agent, and start it with a new data folder";
    throw refusal(400, "poll.generation", message, help);
  }
  await refreshDeclaration(fleet, name, { atLeast: generation + 1 });
  return requireNode(fleet, name);
}

export async function wholeAnswer(
  fleet: Fleet,
  node: NodeRecord,
  { generation }: PollRequest,
): Promise<PollAnswer> {
  const placed = await fleet.scheduler.assignments.list(node.name);
  const inOrder = [...placed].sort((a, b) => a.createdAt - b.createdAt || (a.id < b.id ? -1 : 1));
  const tasks = await assignmentsOf(fleet, node, inOrder);
  const isNew = generation !== node.generation;
  return {
    isWhole: true,
    ...(isNew ? { declaration: declarationOf(node) } : {}),
    tasks: [...tasks],
  };
}

/** What the node has still to hear of: another declaration, and tasks that are to stop. */
async function changesFor(
  fleet: Fleet,
  node: NodeRecord,
  { generation, stopping = [] }: PollRequest,
): Promise<PollAnswer | undefined> {
  const placed = await fleet.scheduler.assignments.listStopping(node.name);
  const tasks = await assignmentsOf(fleet, node, placed);
  const toStop = tasks.filter(({ taskId }) => !stopping.includes(taskId));
  const isNew = generation !== node.generation;
  if (toStop.length === 0 && !isNew) return undefined;
  return { isWhole: false, ...(isNew ? { declaration: declarationOf(node) } : {}), tasks: toStop };
}

async function waitForChanges(
  fleet: Fleet,
  node: NodeRecord,
  request: PollRequest,
  { gone, isStillKnown = async () => true }: Asker,
): Promise<PollAnswer> {
  const isOver = new AbortController();
  let known: NodeRecord | undefined = node;
  const changed = fleet.waits
    .until({
      topic: "changes",
      seconds: POLL_SECONDS,
      async read() {
        const now = known ?? (await requireNode(fleet, node.name));
        known = undefined;
        // Work was asked for by the node as it was: now it has to ask again.
        const isSame = now.isCordoned === node.isCordoned && now.isReady === node.isReady;
        if (!isSame) isOver.abort();
        return changesFor(fleet, now, request);
      },
      signal: AbortSignal.any([gone, isOver.signal]),
    })
    .finally(() => isOver.abort());
  const jobs = await fleet.offers.ask(node, isOver.signal);
  isOver.abort();
  const none = { isWhole: false, tasks: [] };
  try {
    const news = (await changed) ?? none;
    if (!gone.aborted && (await isStillKnown())) {
      return { ...news, tasks: [...news.tasks, ...(await assignmentsOf(fleet, node, jobs))] };
    }
  } catch (error) {
    await fleet.scheduler.assignments.release(jobs);
    throw error;
  }
  await fleet.scheduler.assignments.release(jobs);
  return none;
}

// Agents of the first release get all that their node should have, each time that this changes.

/** `revision` is what the node got last. */
export const firstPollRequest = v.strictObject({
  node: v.pipe(v.string(), v.maxLength(253)),
  revision: v.optional(v.pipe(v.string(), v.maxLength(100))),
  generation: v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(0))),
});

/** Looks once a second: such an agent is there only until it is upgraded. */
export async function answerFirstPoll(
  fleet: Fleet,
  request: v.InferOutput<typeof firstPollRequest>,
  { gone, isStillKnown = async () => true }: Asker,
) {
  for (let left = POLL_SECONDS; ; left -= 1) {
    // An answer without tasks would make the agent stop those that it has.
    if (!(await isStillKnown())) {
      throw refusal(401, "auth.token", "the node's token is no longer valid", "join again");
    }
    const node = await checkedNode(fleet, request);
    await fleet.offers.askNow(node);
    const { isWhole: _, ...answer } = await wholeAnswer(fleet, node, request);
    const tasks = answer.tasks.map(({ taskId, desiredStatus }) => `${taskId} ${desiredStatus}`);
    const content = [node.generation, ...tasks].join("\n");
    const revision = createHash("sha256").update(content).digest("hex");
    if (revision !== request.revision || left <= 0 || gone.aborted) return { revision, ...answer };
    const nothing = async (): Promise<undefined> => undefined;
    await fleet.waits.until({ topic: "output", seconds: 1, read: nothing, signal: gone });
  }
}
