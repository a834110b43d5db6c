import { randomUUID } from "node:crypto";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { socketClient } from "../src/engine/docker/connection.ts";
import { dockerEngine } from "../src/engine/docker/engine.ts";
import { writeLabels } from "../src/engine/labels.ts";
import { systemClock } from "../src/runtime/clock.ts";

const { MESH_TEST_DOCKER_SOCKET: socketPath = "", MESH_TEST_IMAGE: base = "" } = process.env;
const host = `accounts-${process.pid}`;
const APP = "echo app:x:7:7::/app:/bin/sh >>/etc/passwd; mkdir /app; touch /app/.settings";

const OWNERS = [
  { kind: "task", taskId: "one" },
  { kind: "service", module: "shop", container: "web", hash: "1" },
] as const;

describe.skipIf(socketPath === "" || base === "").each(OWNERS)("the home of a $kind", (owner) => {
  const docker = socketClient({ socketPath });
  let folder: string;

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), "mesh-accounts-"));
    chmodSync(folder, 0o777);
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  /** Returns the id of an image in which root has run the script. */
  async function build(script: string, Env: string[]) {
    const container = await docker.createContainer({ Image: base, Env, Cmd: ["sh", "-c", script] });
    await container.start();
    await container.wait();
    const { Id } = await container.commit();
    await container.remove();
    onTestFinished(() => docker.getImage(Id).remove());
    return Id;
  }

  it.each([
    ["the image's if the uid owns it", `${APP}; chown 7 /app`, [], "/app /app .settings"],
    ["the image's if everyone can write to it", "mkdir -m 777 /any", ["HOME=/any"], "/any /any"],
    ["the image's if it is in a mount", "true", ["HOME=/data"], "/data /data"],
    ["a new one if the uid cannot write to the image's", APP, [], "/home/mesh /home/mesh"],
    ["a new one if the image has no accounts", "rm -f /etc/passwd", [], "/home/mesh /home/mesh"],
    ["a new one if the image's does not exist", "true", ["HOME=/none"], "/home/mesh /home/mesh"],
  ])("is %s", async (_, script, environment, expected) => {
    const accountsFolder = join(folder, "accounts");
    const options = { socketPath, version: "", clock: systemClock(), host, accountsFolder };
    const engine = dockerEngine({ kind: "docker", ...options });
    await engine.ensureImage(base);
    const line = "touch ~/new && echo $HOME $(eval echo ~$(id -un)) $(ls -A ~ | grep settings)";
    const id = await engine.create({
      name: `mesh-accounts-${randomUUID()}`,
      labels: writeLabels(host, owner),
      image: await build(script, environment),
      command: ["sh", "-c", line],
      environment: {},
      uid: 7,
      gid: 7,
      mounts: [{ source: folder, target: "/data", readOnly: false }],
      memoryBytes: 2 ** 25,
      cpuMillicores: 500,
      pids: 64,
    });
    onTestFinished(() => engine.remove(id));
    await engine.start(id);
    await engine.wait(id, new AbortController().signal);
    expect((await engine.outputTail(id, 200)).trim()).toBe(expected);
    if (owner.kind === "task") return;
    const { Mounts } = await docker.getContainer(id).inspect();
    expect(Mounts.map(({ Destination }) => Destination)).toEqual(["/data"]);
  });
});
