import { createHash } from "node:crypto";
import * as v from "valibot";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { type Asker, checkedNode, POLL_SECONDS, wholeAnswer } from "./poll.ts";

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
