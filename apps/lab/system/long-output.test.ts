import { execFileSync } from "node:child_process";
import { expect, it, onTestFinished } from "vitest";
import { startWorld } from "../src/index.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { onEngine, services } from "./scenario.ts";

const LINES = 1_000_000;
const RAW_EXEC = { engine: { kind: "raw-exec" } };

async function runOn(configuration: Record<string, unknown>, script: string) {
  const world = await startWorld(services);
  onTestFinished(world.stop);
  await world.addNode("ams", configuration);
  return world.mesh("run", world.image, "--retries", "0", "--", "sh", "-c", script);
}

async function smallDisk(): Promise<string> {
  const folder = await temporaryFolder("disk");
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=32m", "tmpfs", folder]);
  onTestFinished(async () => {
    execFileSync("umount", ["--lazy", folder]);
    await removeFolder(folder);
  });
  return folder;
}

onEngine("a run's output", () => {
  it.each([
    // An overloaded Docker drops what it has not logged soon after the exit, hence the pause.
    ["Docker", {}, "sleep 5"],
    ["raw-exec", RAW_EXEC, "exit"],
  ])("is whole after a burst on %s", async (_, configuration, end) => {
    const { code, stdout } = await runOn(configuration, `seq ${LINES}; ${end}`);
    const lines = stdout.trimEnd().split("\n");
    const firstWrong = lines.find((line, index) => line !== String(index + 1));
    expect({ code, count: lines.length, firstWrong }).toEqual({ code: 0, count: LINES });
  });

  it("has a notice, and the exit code is kept, if a raw-exec command fills the disk", async () => {
    const script = "head -c 40000000 /dev/zero >fill; seq 2000; exit 4";
    const { code, stdout } = await runOn({ ...RAW_EXEC, dataDir: await smallDisk() }, script);
    expect(code).toBe(4);
    expect(stdout).toContain("mesh: some output may be missing: the node's disk was full");
  });
});
