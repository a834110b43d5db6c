import { randomUUID } from "node:crypto";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { socketClient } from "../src/engine/docker/connection.ts";
import { dockerEngine } from "../src/engine/docker/engine.ts";
import type { ContainerSpec } from "../src/engine/engine.ts";
import { systemClock } from "../src/runtime/clock.ts";
import { backgroundContract } from "../test/contracts/background.ts";

const { MESH_TEST_DOCKER_SOCKET: socketPath = "", MESH_TEST_IMAGE: base = "" } = process.env;
const repo = `${process.env.MESH_TEST_REGISTRY}/options-${process.pid}`;
const image = `${repo}:latest`;

describe.skipIf(socketPath === "" || base === "")("options of Jobs on a Docker Engine", () => {
  const docker = socketClient({ socketPath });
  const engine = dockerEngine({ kind: "docker", socketPath, version: "", clock: systemClock() });

  /** Makes the local `image` one that prints `word` and its arguments. */
  async function build(word: string) {
    const options = { Image: base, Entrypoint: ["echo", word], Cmd: ["default"] };
    const container = await docker.createContainer(options);
    await container.commit({ repo, tag: "latest" });
    await container.remove();
  }

  async function run(options: Partial<ContainerSpec> = {}) {
    const id = await engine.create({
      name: `mesh-options-${randomUUID()}`,
      labels: {},
      image,
      environment: {},
      uid: 100_000,
      gid: 100_000,
      mounts: [],
      memoryBytes: 2 ** 25,
      cpuMillicores: 500,
      pids: 64,
      ...options,
    });
    try {
      await engine.start(id);
      const { signal } = new AbortController();
      const chunks: Buffer[] = [];
      await engine.follow(id, ({ bytes }) => chunks.push(bytes), { signal });
      const followed = Buffer.concat(chunks).toString();
      await engine.wait(id, signal);
      const { HostConfig } = await docker.getContainer(id).inspect();
      return { output: (await engine.outputTail(id, 100)).trim(), followed, HostConfig };
    } finally {
      await engine.remove(id);
    }
  }

  beforeAll(async () => {
    await engine.ensureImage(base);
    await build("first");
  });
  afterAll(() => docker.getImage(image).remove());

  backgroundContract(() => ({ engine, image: base }));

  it.each([
    [{ command: ["given"] }, "first given"],
    [{ waitForBackground: true }, "first default"],
    [{ entrypoint: ["echo", "own"] }, "own"],
    [{ entrypoint: ["sh", "-c"], command: ["echo shell"] }, "shell"],
    [{ entrypoint: [], command: ["echo", "alone"] }, "alone"],
  ])("%j prints %s", async (options, output) => {
    expect(await run(options)).toMatchObject({ output });
  });

  it("a container without limits keeps the rest of the bound", async () => {
    const { HostConfig } = await run({ cpuMillicores: "none", memoryBytes: "none" });
    expect(HostConfig).toMatchObject({ Memory: 0, NanoCpus: 0, PidsLimit: 64, CapDrop: ["ALL"] });
  });

  it("a last line without a newline is followed too", async () => {
    const command = ["echo start; sleep 1; printf tail"];
    const runs = Array.from({ length: 5 }, () => run({ entrypoint: ["sh", "-c"], command }));
    for (const { followed } of await Promise.all(runs)) expect(followed).toBe("start\ntail");
  });

  it(":latest is the local copy until the registry has one", async () => {
    const reasons: string[] = [];
    await engine.ensureImage(image, { onFallback: (reason) => reasons.push(reason) });
    expect(reasons).toHaveLength(1);
    await build("published");
    const pushing = await docker.getImage(image).push({ authconfig: {} });
    await new Promise((resolve) => docker.modem.followProgress(pushing, resolve));
    await build("stale");
    // Another agent, which is not backing off.
    const other = dockerEngine({ kind: "docker", socketPath, version: "", clock: systemClock() });
    await other.ensureImage(image);
    expect((await run()).output).toBe("published default");
  });
});
