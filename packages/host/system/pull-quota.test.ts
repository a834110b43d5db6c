// Docker Hub counts the GET requests for a manifest against the pull quota, and no HEAD.
import { delimiter } from "node:path";
import Dockerode from "dockerode";
import { expect, it, onTestFinished } from "vitest";
import { dockerEngine } from "../src/engine/docker/engine.ts";
import { systemClock } from "../src/runtime/clock.ts";
import { countingRegistry, LOGIN } from "../test/support/counting-registry.ts";
import { startPodman } from "./podman-service.ts";

const { MESH_TEST_PODMAN, MESH_TEST_DOCKER_SOCKET } = process.env;

type Registry = Awaited<ReturnType<typeof countingRegistry>>;
type Found = Pick<Parameters<typeof dockerEngine>[0], "kind" | "socketPath" | "version">;

async function expectOnlyChangesCount(found: Found, registry: Registry): Promise<void> {
  const { image, address } = registry;
  const engine = dockerEngine({
    ...found,
    clock: systemClock(),
    credentials: { [address]: LOGIN },
  });
  const local = new Dockerode({ socketPath: found.socketPath }).getImage(image);
  for (const [version, note] of [["1"], ["2"], ["2", "another platform changed"], ["1"]] as const) {
    const digest = registry.push(version, note);
    await engine.ensureImage(image, { onFallback: expect.unreachable });
    expect((await local.inspect()).RepoDigests).toContain(`${address}/acme/app@${digest}`);
    registry.takeMethods();
    await engine.ensureImage(image, { onFallback: expect.unreachable });
    await engine.ensureImage(image, { policy: "Always" });
    expect(registry.takeMethods()).toEqual(["HEAD", "HEAD"]);
  }
  await local.remove({ force: true });
}

it.skipIf(!MESH_TEST_PODMAN).each((MESH_TEST_PODMAN || "Podman").split(delimiter))(
  "%s gets the manifest of an unchanged image, but not under the agent",
  async (program) => {
    const registry = await countingRegistry();
    const service = await startPodman(program, "", registry.address);
    onTestFinished(service.stop);
    registry.push("0");
    const pull = ["pull", `--creds=${LOGIN.username}:${LOGIN.password}`, registry.image];
    await service.podman(...pull);
    registry.takeMethods();
    await service.podman(...pull);
    expect(registry.takeMethods()).toEqual(["GET", "GET"]);
    await expectOnlyChangesCount(service.found, registry);
  },
);

it.skipIf(!MESH_TEST_DOCKER_SOCKET)("Docker gets no manifest of an unchanged image", async () => {
  const socketPath = MESH_TEST_DOCKER_SOCKET ?? "";
  const found = { kind: "docker", socketPath, version: "test" } as const;
  await expectOnlyChangesCount(found, await countingRegistry());
});
