import type { HeartbeatRequest } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import { assignmentsOf } from "../../src/dispatch/assignments.ts";
import { requireNode } from "../../src/nodes/registry.ts";
import { jobWithClaim, leaveClaim, nodeWithVolumes, VOLUMES } from "../support/claims.ts";
import {
  eventTypes,
  hostOf,
  MINUTE,
  NOON,
  onlyTask,
  refusalOf,
  SECOND,
  startBench,
} from "../support/harness.ts";

/** Nodes `a` and `b`, and the unused claim `data` on `a`. */
async function withClaim() {
  const bench = await startBench();
  const { mesh } = bench;
  const [a, b] = [hostOf(bench, "a"), hostOf(bench, "b")];
  for (const node of ["a", "b"]) await mesh.register(nodeWithVolumes(node));
  await leaveClaim(bench, a, "data");
  const beat = async (more: Partial<HeartbeatRequest> = {}, unhealthy?: string) => {
    const status = { generation: 1, applied: true, current: true, problems: [], unhealthy };
    return (await mesh.heartbeat({ node: "a", status, ...more })).deleteClaims ?? [];
  };
  const confirm = async () => beat({ deletedClaims: (await beat()).map(({ id }) => ({ id })) });
  const remove = () => mesh.deleteClaim("default", "data");
  const claim = () => mesh.claim("default", "data");
  return { ...bench, bench, a, b, beat, confirm, remove, claim };
}

describe("volume claims", () => {
  it("are listed by namespace and by node, with their paths", async () => {
    const { mesh, bench, b } = await withClaim();
    await mesh.createNamespace("team");
    await leaveClaim(bench, b, "data", "team");
    const path = `${VOLUMES}/default/data`;
    expect(await mesh.claims("default")).toEqual([
      { namespace: "default", name: "data", node: "a", path, status: "unused", lastUsedAt: NOON },
    ]);
    expect(await mesh.nodeClaims("b")).toMatchObject([{ namespace: "team", name: "data" }]);
  });

  it("must exist on their node once a task has run with them, until they are deleted", async () => {
    const { mesh, a, remove, confirm } = await withClaim();
    const existing = async (name: string, claim: string, report: object) => {
      await mesh.createJob("default", jobWithClaim(name, claim));
      const [task] = await a.tasks();
      await a.report(await onlyTask(a), report as never);
      return task?.work.existingClaims;
    };
    const ran = { status: "stopped", exitCode: 0 };
    expect(await existing("again", "data", ran)).toEqual(["data"]);
    await remove();
    await confirm();
    const neverStarted = { status: "failed", reason: "neverStarted" };
    expect(await existing("refused", "data", neverStarted)).toBeUndefined();
    expect(await existing("empty", "data", ran)).toBeUndefined();
  });

  it("give 404 for an unknown name, with the one that was meant", async () => {
    const { mesh } = await withClaim();
    await mesh.createNamespace("team");
    const typo = await refusalOf(mesh.deleteClaim("default", "dada"));
    expect([typo.status, typo.error.help]).toEqual([404, "did you mean data?"]);
    expect((await refusalOf(mesh.claim("team", "data"))).error.help).toMatch(/namespace default/);
    expect((await refusalOf(mesh.claims("nowhere"))).status).toBe(404);
    expect((await refusalOf(mesh.nodeClaims("nowhere"))).status).toBe(404);
  });
});

describe("deleting a claim", () => {
  it("is refused while a Job waits, runs, backs off or is still stopping", async () => {
    const { mesh, a, beat, remove, claim, advance } = await withClaim();
    const expectRefused = async (): Promise<void> => {
      const { error } = await refusalOf(remove());
      expect(error).toMatchObject({ code: "claim.in-use", message: expect.stringMatching(/ j$/) });
      expect(await claim()).toMatchObject({ status: "inUse", usedBy: "j" });
      expect(await beat()).toEqual([]);
    };
    const backoff = { kind: "Constant", delaySeconds: 5 } as const;
    await mesh.createJob("default", { ...jobWithClaim("j", "data"), backoffLimit: 1, backoff });
    await expectRefused();
    await a.report(await onlyTask(a), { status: "stopped", exitCode: 1 });
    await expectRefused();
    await advance(10 * SECOND);
    const taskId = await onlyTask(a);
    await a.report(taskId, { status: "running" });
    await expectRefused();
    await mesh.cancelJob("default", "j");
    await expectRefused();
    await a.report(taskId, { status: "removed" });
    expect(await remove()).toMatchObject({ status: "deleting" });
  });

  it("ends only when its own node confirms it, also an unhealthy one", async () => {
    const { mesh, beat, confirm, remove, claim, bench } = await withClaim();
    await remove();
    const asked = await beat({}, "the disk is full");
    expect(asked).toEqual([{ id: expect.any(String), namespace: "default", claim: "data" }]);
    await remove();
    expect(await beat({ node: "b", deletedClaims: asked.map(({ id }) => ({ id })) })).toEqual([]);
    expect(await beat({ deletedClaims: [{ id: "an earlier one" }] })).toEqual(asked);
    expect((await claim()).status).toBe("deleting");
    expect(await confirm()).toEqual([]);
    await bench.settle();
    expect(await mesh.claims("default")).toEqual([]);
    const events = (await eventTypes(bench)).filter((type) => type.startsWith("claim."));
    expect(events).toEqual(["claim.deleting", "claim.deleted"]);
  });

  it("waits for a node that is away, and shows why it is delayed", async () => {
    const { beat, remove, claim, advance } = await withClaim();
    await advance(10 * MINUTE);
    expect(await remove()).toMatchObject({ problem: "node a is unreachable" });
    const deletedClaims = (await beat()).map(({ id }) => ({ id, error: "EPERM" }));
    expect(await beat({ deletedClaims })).toHaveLength(1);
    expect(await claim()).toMatchObject({ status: "deleting", problem: "EPERM" });
  });

  it("keeps a new Job with that claim waiting, which then may run on any node", async () => {
    const { mesh, a, b, confirm, remove, claim, advance } = await withClaim();
    await remove();
    await mesh.createJob("default", jobWithClaim("j", "data"));
    await advance(10 * SECOND);
    expect([await a.tasks(), await b.tasks()]).toEqual([[], []]);
    expect((await mesh.events({ after: 0 })).at(-1)?.message).toMatch(
      /claim default\/data is being deleted on node a/,
    );
    await confirm();
    expect(await b.tasks()).toHaveLength(1);
    expect(await claim()).toMatchObject({ node: "b", status: "inUse" });
  });

  it("withholds a task that was placed by an outdated view of the claim", async () => {
    const { mesh, fleet, remove } = await withClaim();
    await remove();
    await mesh.createJob("default", jobWithClaim("j", "data"));
    const { assignments } = fleet.scheduler;
    const works = (await assignments.backlog()).map(({ work }) => work);
    const placed = await assignments.assign({ works, limit: 1 }, (due) =>
      due.map((job) => ({ job, worker: "a" })),
    );
    expect(placed).toHaveLength(1);
    expect(await assignmentsOf(fleet, await requireNode(fleet, "a"), placed)).toEqual([]);
    expect(await assignments.list("a")).toEqual([]);
  });

  it("is given up when the node is removed", async () => {
    const { mesh, b, remove, advance } = await withClaim();
    await remove();
    await advance(10 * MINUTE);
    await mesh.removeNode("a");
    await mesh.createJob("default", jobWithClaim("j", "data"));
    await b.beat();
    expect(await b.tasks()).toHaveLength(1);
  });
});
