import { afterAll, beforeAll, expect, it } from "vitest";
import { eventually, startWorld, type World } from "../src/index.ts";
import { onEngine, services, shell } from "./scenario.ts";

/** `dd` fills its whole buffer before it writes. */
const USE_300_MIB = "dd if=/dev/zero of=/dev/null bs=300M count=1";

/**
 * Keeps a core busy, and prints how often the kernel throttled it, under cgroup v2 or v1. Unlike
 * the time that it got, that count does not depend on the machine's load.
 */
const USE_A_CORE =
  "timeout 2 sh -c 'while :; do :; done'; cd /sys/fs/cgroup; " +
  "cat cpu.stat cpu/cpu.stat 2> /dev/null | grep nr_throttled";

onEngine("the limits of a Job on a real engine", () => {
  let world: World;
  let count = 0;

  beforeAll(async () => {
    world = await startWorld(services);
    await world.addNode("ams", { labels: { host: "open" } });
    const maximum = { cpu: "200m", memory: "200Mi" };
    await world.addNode("ber", { labels: { host: "bounded" }, bound: { maximum } });
  });

  afterAll(async () => {
    await world?.stop();
  });

  /** Runs a line on a host, and returns its task with its output. */
  async function run(host: string, line: string, resources: object = {}) {
    count += 1;
    const name = `job-${count}`;
    await world.apply(`{ name: ${name}, image: "${world.image}", command: ${shell(line)},
      placement: [{ key: host, operator: equals, value: ${host} }],
      ${Object.keys(resources).length === 0 ? "" : `resources: ${JSON.stringify(resources)}`} }`);
    const { job, tasks } = await eventually(`the end of ${name}`, async () => {
      const { state } = await world.client.job("default", name);
      return ["succeeded", "failed"].includes(state.job.status) ? state : undefined;
    });
    const { stdout } = await world.mesh("logs", "job", name);
    return { status: job.status, reason: tasks[0]?.failureReason, stdout };
  }

  const THROTTLED = /nr_throttled [1-9]/;
  const UNTHROTTLED = /nr_throttled 0$/m;

  it("without resources, it uses 300 MiB and a whole core", async () => {
    expect(await run("open", `${USE_300_MIB} && { ${USE_A_CORE}; }`)).toMatchObject({
      status: "succeeded",
      stdout: expect.stringMatching(UNTHROTTLED),
    });
  });

  it("a cpu limit holds, and leaves the memory open", async () => {
    const ran = await run("open", `${USE_300_MIB} && { ${USE_A_CORE}; }`, { cpu: "200m" });
    expect(ran).toMatchObject({ status: "succeeded", stdout: expect.stringMatching(THROTTLED) });
  });

  it("a memory limit holds, and leaves the cpu open", async () => {
    const resources = { memory: "128Mi" };
    expect((await run("open", USE_A_CORE, resources)).stdout).toMatch(UNTHROTTLED);
    expect(await run("open", USE_300_MIB, resources)).toMatchObject({ reason: "outOfMemory" });
  });

  it("the host's maximum caps a Job without resources, and refuses a higher limit (R7)", async () => {
    expect((await run("bounded", USE_A_CORE)).stdout).toMatch(THROTTLED);
    expect(await run("bounded", USE_300_MIB)).toMatchObject({ reason: "outOfMemory" });
    expect(await run("bounded", "true", { memory: "1Gi" })).toMatchObject({
      reason: "neverStarted",
    });
  });
});
