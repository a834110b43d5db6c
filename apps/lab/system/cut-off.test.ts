import { readdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { JobView } from "@mesh/protocol";
import { afterAll, beforeAll, expect, it } from "vitest";
import { eventually, type LabNode, startWorld, type World } from "../src/index.ts";
import { onEngine, services, shell, untilExists } from "./scenario.ts";

const leaseSeconds = 6;
/** The most that this lease allows. It is all the time a stop has before the lease ends. */
const stopGraceSeconds = 2;

/** Appends a line at the start and at the end of every attempt. */
const work =
  'echo "$MESH_RUN_ID $MESH_SCHEDULED_AT" >> /data/lines; ' +
  `${untilExists("/data/cut")}; echo done >> /data/lines`;

onEngine("a node is cut off from its server", () => {
  let world: World;
  let node: LabNode;

  beforeAll(async () => {
    const environment = { MESH_DISCONNECT_TOLERANCE_SECONDS: String(leaseSeconds) };
    world = await startWorld(services, { leaseSeconds, environment });
    node = await world.addNode("ams", { stopGraceSeconds });
  });

  afterAll(() => world?.stop());

  const jobOf = async (name: string): Promise<JobView["state"]> =>
    (await world.client.job("default", name)).state;

  async function running(name: string): Promise<JobView["state"]> {
    return eventually(`the running Job ${name}`, async () => {
      const state = await jobOf(name);
      return state.job.status === "running" ? state : undefined;
    });
  }

  /** The work ends while the node is out of reach, which lasts until the node is lost. */
  async function cutUntilLost(claim: string): Promise<void> {
    const volume = await eventually("the work's first line", () => volumeOf(claim));
    const losses = async (): Promise<number> =>
      (await world.client.events({ after: 0, limit: 1000 })).filter(
        ({ type }) => type === "node.lost",
      ).length;
    const before = await losses();
    await node.link.cut();
    await eventually("the loss of the node", async () => (await losses()) > before || undefined);
    await writeFile(join(volume, "cut"), "");
    await node.link.restore();
  }

  async function endOf(name: string): Promise<JobView["state"]> {
    return eventually(`the end of ${name}`, async () => {
      const state = await jobOf(name);
      return ["succeeded", "failed"].includes(state.job.status) ? state : undefined;
    });
  }

  it.each([0, 1])("work with a volume and %i retries is done once (S4)", async (backoffLimit) => {
    const name = `once-${backoffLimit}`;
    await world.apply(body(name, backoffLimit).replace("{", `{ name: ${name},`));
    await running(name);
    await cutUntilLost(name);
    const job = await successOf(name);
    expect([job.attempts, await linesOf(name)]).toEqual([1, [`${job.id} `, "done"]]);
  });

  it("a scheduled run with a volume is created and attempted once (S4)", async () => {
    await world.apply(`{ name: minutely, schedule: "* * * * *", missedScheduleLimit: 1,
      concurrencyPolicy: Forbid, jobTemplate: ${body("scheduled", 1)} }`);
    const name = await eventually("the run of a minute", () => firstRun("minutely"), {
      seconds: 120,
    });
    await running(name);
    await world.client.suspendCronJob("default", "minutely");
    await cutUntilLost("scheduled");
    await successOf(name);
    const { tasks } = await jobOf(name);
    expect(tasks, JSON.stringify(tasks)).toHaveLength(1);
    expect(await linesOf("scheduled")).toEqual([expect.stringMatching(/:00Z$/), "done"]);
  });

  it("tasks end before the lease does, are lost and retried; late reports are ignored (S4)", async () => {
    // The task is stopped only if another node could take it, which a cordoned one can later.
    await world.addNode("ber", { stopGraceSeconds });
    await world.client.cordonNode("ber", true);
    await world.apply(`{ name: long, image: "${world.image}", backoffLimit: 1,
      command: ${shell('[ "$MESH_ATTEMPT" = 2 ] || { trap "exit 9" TERM; sleep 120 & wait; }')} }`);
    const { tasks } = await running("long");
    const taskId = tasks[0]?.id ?? "";
    await node.link.cut();
    const lost = await eventually("the loss of the node", async () => {
      const found = (await jobOf("long")).tasks.find(({ id }) => id === taskId);
      return found?.failureReason === "nodeLost" ? found : undefined;
    });
    // The engine's `die` event is dated after its cleanup, which can take seconds under load.
    const exitedAt = await eventually("the end of the container", async () => {
      const [container] = await world.containers({ "mesh.taskId": taskId });
      const state = container?.State;
      return state?.Status === "exited" ? Date.parse(state.FinishedAt) : undefined;
    });
    expect(exitedAt).toBeLessThan(lost.finishedAt ?? 0);
    await node.link.restore();
    const { job, tasks: both } = await endOf("long");
    expect(job).toMatchObject({ status: "succeeded", attempts: 2 });
    expect(both[0]).toEqual(lost);
  });

  const successOf = (name: string): Promise<JobView["state"]["job"]> =>
    eventually(`the success of ${name}`, async () => {
      const { job } = await jobOf(name);
      return job.status === "succeeded" ? job : undefined;
    });

  const body = (claim: string, backoffLimit: number): string =>
    `{ image: "${world.image}", command: ${shell(work)}, backoffLimit: ${backoffLimit},
       volumeClaims: [{ claim: ${claim}, target: /data }] }`;

  async function firstRun(schedule: string): Promise<string | undefined> {
    const runs = await world.client.runs({ namespace: "default", schedule });
    const created = runs.filter((run) => run.kind === "cronjob" && run.outcome === "create");
    return created.map((run) => (run.kind === "cronjob" ? run.runName : undefined))[0];
  }

  /** The folder of a claim on the node, once the work has written to it. */
  async function volumeOf(claim: string): Promise<string> {
    const below = await readdir(node.folder, { recursive: true });
    const lines = below.find((path) => path.endsWith("/lines") && path.includes(`/${claim}/`));
    if (lines === undefined) throw new Error(`no volume of ${claim}: ${below.join(", ")}`);
    return dirname(join(node.folder, lines));
  }

  /** What the work has written to its volume on the node. */
  async function linesOf(claim: string): Promise<string[]> {
    return (await readFile(join(await volumeOf(claim), "lines"), "utf8")).trim().split("\n");
  }
});
