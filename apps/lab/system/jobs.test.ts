import type { JobView, TaskView } from "@mesh/protocol";
import { afterAll, beforeAll, expect, it } from "vitest";
import {
  type Container,
  type EngineEvents,
  eventually,
  startWorld,
  type World,
  watchEngine,
} from "../src/index.ts";
import { onEngine, release, services, shell, untilReleased } from "./scenario.ts";

/** What a proof of execution names: one entry an attempt (J11). */
interface AttemptRecord {
  readonly image: string;
  readonly command: readonly string[];
  readonly containerExit: number | undefined;
  readonly taskExit: number | undefined;
  readonly job: string;
}

onEngine("a Job is executed, not only reported", () => {
  let world: World;
  let events: EngineEvents;

  beforeAll(async () => {
    world = await startWorld(services);
    events = await watchEngine(world.docker, { "mesh.kind": "task" });
    await world.addNode("ams");
  });

  afterAll(async () => {
    await events?.stop();
    await world?.stop();
  });

  const job = (name: string, line: string): string =>
    `{ name: ${name}, image: "${world.image}", command: ${shell(line)}, backoffLimit: 0 }`;

  /** Applies a Job, meets its container while it runs, and waits for the Job's end. */
  async function execute(name: string, line: string): Promise<[JobView, Container, TaskView]> {
    await world.apply(job(name, line));
    const container = await eventually(`the container of ${name}`, async () => {
      const { state } = await world.client.job("default", name);
      const [found] = await world.containers({ "mesh.taskId": state.tasks[0]?.id ?? "" });
      return found?.State.Running ? found : undefined;
    });
    await release(world, container);
    await eventually("the event of the exit", async () => exitOf(container));
    const ended = await endOf(world, name);
    const tasks = await world.client.tasks("default");
    return [ended, container, tasks.find(({ jobName }) => jobName === name) as TaskView];
  }

  const exitOf = ({ Id }: Container) =>
    events.seen().find(({ action, containerId }) => action === "die" && containerId === Id);

  const recordOf = ([{ state }, container, { task }]: [JobView, Container, TaskView]) => {
    const record: AttemptRecord = {
      image: container.Config.Image,
      command: container.Config.Cmd,
      containerExit: exitOf(container)?.exitCode,
      taskExit: task.exitCode,
      job: state.job.status,
    };
    return record;
  };

  it("exit 3 of the container is exit 3 of the task, and the Job failed", async () => {
    const line = `${untilReleased}; exit 3`;
    expect(recordOf(await execute("exits-3", line))).toEqual({
      image: world.image,
      command: ["sh", "-c", line],
      containerExit: 3,
      taskExit: 3,
      job: "failed",
    });
  });

  it("exit 0 succeeded, and what it printed is in the log (A8)", async () => {
    const line = `${untilReleased}; printf 'atlas report\\n'`;
    const executed = await execute("prints", line);
    expect(recordOf(executed)).toEqual({
      image: world.image,
      command: ["sh", "-c", line],
      containerExit: 0,
      taskExit: 0,
      job: "succeeded",
    });
    expect(executed[2].output).toContain("atlas report");
  });

  it("history is taken before cleanup, and only own containers go (A7)", async () => {
    const foreign = await foreignContainers(world);
    const line = '[ "$MESH_ATTEMPT" = 2 ] || exit 3; sleep 300';
    await world.apply(job("cleaned", line).replace("backoffLimit: 0", "backoffLimit: 1"));
    const task = await eventually("the second attempt", async () => {
      const { state } = await world.client.job("default", "cleaned");
      return state.job.status === "running" ? state.tasks[1] : undefined;
    });
    const exported = await world.mesh("describe", "job", "cleaned");
    expect(exported.stdout).toMatch(/^ *1 +ams +stopped +3 .*\n *2 +ams +running /m);

    expect((await world.mesh("delete", "job", "cleaned")).code).toBe(0);
    await eventually("the removal of its container", async () =>
      (await world.containers({ "mesh.taskId": task.id })).length === 0 ? true : undefined,
    );
    for (const container of foreign) {
      expect((await container.inspect()).State.Running).toBe(true);
      await container.remove({ force: true });
    }
  });

  it("a server as delivered creates a run within the schedule's minute (S8)", async () => {
    await world.apply(`{ name: minutely, schedule: "* * * * *", jobTemplate:
      { image: "${world.image}", command: ${shell("exit 0")} } }`);
    const run = await eventually("the run", () => scheduledRun(world, "minutely"), {
      seconds: 120,
    });
    const { state } = await world.client.job("default", run.jobId ?? "");
    const delay = state.job.createdAt - run.firstAt;
    expect(delay).toBeGreaterThanOrEqual(0);
    expect(delay).toBeLessThan(60_000);
    expect((await endOf(world, run.runName ?? "")).state.job.status).toBe("succeeded");
  });
});

async function scheduledRun(world: World, schedule: string) {
  const runs = await world.client.runs({ namespace: "default", schedule });
  return runs.filter((run) => run.kind === "cronjob").find(({ outcome }) => outcome === "create");
}

async function endOf(world: World, name: string): Promise<JobView> {
  return eventually(`the end of ${name}`, async () => {
    const view = await world.client.job("default", name);
    return ["succeeded", "failed"].includes(view.state.job.status) ? view : undefined;
  });
}

/** One container that nobody of ours has made, and one that another host's agent could have. */
async function foreignContainers(world: World) {
  const labels = [{}, { "mesh.v": "1", "mesh.host": "another", "mesh.kind": "task" }];
  return Promise.all(
    labels.map(async (Labels) => {
      const options = { Image: world.image, Cmd: ["sleep", "300"], Labels };
      const container = await world.docker.createContainer(options);
      await container.start();
      return container;
    }),
  );
}
