// Trees of Jobs whose root also waits for a message. No wait times out during a run, so a lost
// wake-up leaves a parent pending, and the run does not come to rest.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const WIDTH = 3;
const DEPTH = 2;

export function treeHandlers({ random, note, send }) {
  async function tree({ runId: id, input: { path, depth }, children, receive }) {
    if (depth === 0) return sleep(random.below(30), 1);
    const jobs = Array.from({ length: WIDTH }, (_, i) => ({
      work: "tree",
      input: { path: `${path}/${i}`, depth: depth - 1 },
      ttlSecondsAfterFinished: 0,
    }));
    const [parts, approval] = await Promise.all([
      children("parts", jobs),
      depth === DEPTH ? receive("approval", { timeoutSeconds: 86_400 }) : id,
      // A Job sends the message, because a producer could be killed before it does.
      depth === DEPTH && children("ask", [{ work: "approve", input: id }]),
    ]);
    const leaves = parts.reduce((sum, { result }) => sum + result, 0);
    if (leaves !== WIDTH ** depth || approval !== id) {
      note({ type: "tree", message: `${id} got ${leaves} leaves and the message ${approval}` });
    }
    return leaves;
  }
  const defaults = { backoffLimit: 50, backoff: { kind: "Constant", delaySeconds: 1 } };
  const handler = (context) => {
    note({ type: "node", run: context.idempotencyKey, path: context.input.path });
    return tree(context);
  };
  const approve = async ({ input: id }) => {
    await sleep(random.below(200));
    await send(id, "approval", id, { idempotencyKey: "once" });
  };
  const sequel = { defaults, handler: () => sleep(random.below(30)) };
  return { tree: { defaults, handler }, approve: { defaults, handler: approve }, sequel };
}

/** A tree, and a chain of two Jobs that follow it. */
export function newTree() {
  const id = `tree-${randomUUID()}`;
  return [
    { work: "tree", id, input: { path: id, depth: DEPTH } },
    { work: "sequel", id: `${id}-1`, after: [id] },
    { work: "sequel", after: [id, `${id}-1`] },
  ];
}

/** No child is created twice, and every parent succeeds. */
export async function treeViolations({ read, table }, journal) {
  const nodes = journal.filter(({ type }) => type === "node");
  const last = new Map(nodes.map(({ path, run }) => [path, run]));
  const twice = nodes.filter(({ path, run }) => last.get(path) !== run);
  const left = await read(
    `select id, status from ${table("jobs")} where work = 'tree' and status <> 'succeeded'`,
  );
  return [
    ...twice.map(({ path }) => `the child ${path} was created twice`),
    ...left.map(({ id, status }) => `${id}: is part of a tree, and is left ${status}`),
  ];
}
