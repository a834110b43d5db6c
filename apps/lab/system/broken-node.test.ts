import { execFileSync, spawnSync } from "node:child_process";
import { expect, it, onTestFinished } from "vitest";
import { startDockerEngine } from "../src/docker-engine.ts";
import { eventually, startWorld, type World } from "../src/index.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { onEngine, services } from "./scenario.ts";

const untilReady = ({ client }: World, node: string, ready: boolean) =>
  eventually(`${node} to have ready ${ready}`, async () =>
    (await client.node(node)).ready === ready ? true : undefined,
  );

onEngine("a node that cannot run work", () => {
  it("gives its Job to another while its engine is frozen, restarts, and recovers", async () => {
    const engine = await startDockerEngine();
    onTestFinished(engine.stop);
    const world = await startWorld(services);
    onTestFinished(world.stop);
    const ams = await world.addNode("ams", { engine: { kind: "docker", socket: engine.socket } });
    // It asks for work only after it has listed its containers.
    await eventually("its recovery", async () => /recovered/.exec(ams.agent.log()) ?? undefined);
    const thaw = engine.freeze();
    onTestFinished(thaw);
    const work = { name: "once", image: world.image, command: ["true"] };
    await world.client.createJob("default", { kind: "Job", ...work });
    await eventually("its assignment", async () => {
      return (await world.client.job("default", "once")).state.tasks[0]?.nodeId;
    });
    await world.addNode("ber");
    const { job, tasks } = await eventually("the Job's end", async () => {
      const { state } = await world.client.job("default", "once");
      return state.job.completedAt === undefined ? undefined : state;
    });
    expect(job).toMatchObject({ status: "succeeded", attempts: 1 });
    expect(tasks.map(({ nodeId }) => nodeId)).toEqual(["ams", "ber"]);
    const status = await world.mesh("status", "--check");
    expect(status).toMatchObject({ code: 1 });
    expect(status.stdout).toMatch(/ams has been unable to run work.*\n.*docker does not respond/);

    await ams.agent.stop();
    await ams.agent.start();
    await eventually("the new agent's report", async () => {
      const { stdout } = await world.mesh("describe", "node", "ams");
      return stdout.includes("docker is not available") || undefined;
    });
    expect(ams.agent.exited()).toBe(false);
    thaw();
    await untilReady(world, "ams", true);
  });

  it("reports the Job that has filled its disk, restarts there, and recovers", async () => {
    const disk = await temporaryFolder("disk");
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=32m", "tmpfs", disk]);
    onTestFinished(async () => {
      execFileSync("umount", ["-l", disk]);
      await removeFolder(disk);
    });
    const world = await startWorld(services);
    onTestFinished(world.stop);
    const { agent } = await world.addNode("ams", { dataDir: disk });
    const fill =
      "dd if=/dev/zero of=/data/all bs=1M; for i in $(seq 50); do seq 2000; done; exit 3";
    const run = await world.mesh("run", "-v", "dumps:/data", world.image, "--", "sh", "-c", fill);
    expect(run.code).toBe(3);
    await untilReady(world, "ams", false);
    expect((await world.mesh("describe", "node", "ams")).stdout).toContain(`${disk} is full`);
    expect(agent.exited()).toBe(false);
    await agent.stop();
    spawnSync("dd", ["if=/dev/zero", `of=${disk}/volumes/default/dumps/rest`]);
    await agent.start();
    expect(await world.mesh("delete", "claim", "dumps")).toMatchObject({ code: 0 });
    await untilReady(world, "ams", true);
  });
});
