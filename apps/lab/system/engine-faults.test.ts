import { rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { startDockerEngine } from "../src/docker-engine.ts";
import { eventually, startWorld } from "../src/index.ts";
import { needProgram } from "../src/service-process.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { onEngine, services } from "./scenario.ts";

/** Exits with 0 when it is stopped, and when it is told by SIGHUP that its work is done. */
const POLITE = ["sh", "-c", "trap 'exit 0' TERM HUP; echo up; while :; do sleep 0.1; done"];

/** A fleet whose one node has an engine of its own. */
async function startFleet(settings?: object) {
  const engine = await startDockerEngine(settings);
  onTestFinished(engine.stop);
  const world = await startWorld(services);
  onTestFinished(world.stop);
  const { client, image } = world;
  const { agent } = await world.addNode("ams", {
    engine: { kind: "docker", socket: engine.socket },
  });
  const create = (name: string, command: string[]) =>
    client.createJob("default", { kind: "Job", name, image, command, backoffLimit: 0 });
  const end = (name: string) =>
    eventually(`the end of ${name}`, async () => {
      const { state } = await client.job("default", name);
      return state.job.completedAt === undefined ? undefined : state;
    });
  const startPolite = async (name: string) => {
    await create(name, POLITE);
    return eventually("its container", async () => {
      const [found] = await engine.docker.listContainers();
      const container = found && engine.docker.getContainer(found.Id);
      return String(await container?.logs({ stdout: true })).includes("up") ? container : undefined;
    });
  };
  return { engine, world, agent, create, end, startPolite };
}

onEngine("an engine that is half broken", () => {
  it("takes its node out while it has no runtime, but not for a bad command", async () => {
    const folder = await temporaryFolder("runtime");
    onTestFinished(() => removeFolder(folder));
    const [runc, path] = [await needProgram("runc", "runc"), join(folder, "runtime")];
    await symlink(runc, path);
    const settings = { runtimes: { own: { path } }, "default-runtime": "own" };
    const { engine, world, agent, create, end } = await startFleet(settings);
    await create("bad", ['exec: "runc": no space left on device']);
    expect((await end("bad")).tasks).toMatchObject([{ failureReason: "neverStarted" }]);
    expect(agent.log()).not.toContain("unhealthy");

    await rm(path);
    await create("good", ["true"]);
    await eventually("the reason", async () => {
      const { stdout } = await world.mesh("status");
      return /docker cannot start containers: .*runtime/.exec(stdout) ?? undefined;
    });
    await symlink(runc, path);
    const { job, tasks } = await end("good");
    expect(job).toMatchObject({ status: "succeeded", attempts: 1 });
    expect(tasks.map(({ failureReason }) => failureReason)).toEqual(["engineError", undefined]);
    expect(await engine.docker.listImages()).toHaveLength(1);
  });

  it("fails the Job that it stops at shutdown, also while the agent is down", async () => {
    const { engine, agent, end, startPolite } = await startFleet();
    const interrupted = [{ failureReason: "unknown" }];
    await startPolite("watched");
    await engine.restart();
    expect((await end("watched")).tasks).toMatchObject(interrupted);

    await startPolite("unwatched");
    await agent.stop();
    await engine.restart();
    await agent.start();
    expect((await end("unwatched")).tasks).toMatchObject(interrupted);

    const container = await startPolite("finished");
    await agent.stop();
    await container.kill({ signal: "HUP" });
    await container.wait();
    await agent.start();
    expect((await end("finished")).job.status).toBe("succeeded");
  });

  it("keeps a success under live restore", async () => {
    const { engine, agent, end, startPolite } = await startFleet({ "live-restore": true });
    const container = await startPolite("survivor");
    await engine.restart();
    await agent.stop();
    await container.kill({ signal: "HUP" });
    await container.wait();
    await engine.restart();
    await agent.start();
    expect((await end("survivor")).job.status).toBe("succeeded");
  });
});
