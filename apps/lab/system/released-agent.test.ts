// Released agents with the current server, and their replacement by the current agent.
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { expect, it, onTestFinished } from "vitest";
import { eventually, startWorld } from "../src/index.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { foundByNobody, onEngine, services, untilExists } from "./scenario.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** A script that starts the agent of the release for as long as its file exists. */
const choose = `if [ -e "$0" ]; then node=$1; shift 2; set -- "$node" "$0" "$@"; fi; exec "$@"`;

/**
 * Stands in for the releases' libraries that are not installed: @exodus/bytes, and @noble/hashes 1,
 * whose entries have no extension and which hashes strings.
 */
const STAND_INS = `import { hash } from "node:crypto";
  export const sha256 = (data) => hash("sha256", data, "buffer");
  export const bytesToHex = (bytes) => bytes.toString("hex");
  export const { TextDecoder } = globalThis;
  export const getBOMEncoding = () => null;`;

/** Builds the agent from the Git history, which a shallow clone lacks. */
async function buildAgent(release: string, folder: string): Promise<string> {
  const [archive, outfile] = [join(folder, "release.tar"), join(folder, "apps/agent/dist/main.js")];
  const paths = ["apps/agent", "packages/config", "packages/host", "packages/*/src/*"];
  execFileSync("git", ["archive", "-o", archive, release, ...paths], { cwd: root });
  execFileSync("tar", ["-xf", archive, "-C", folder]);
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  const standIns = join(folder, "stand-ins.mjs");
  writeFileSync(standIns, STAND_INS);
  const toSource = ({ path }: { path: string }) => {
    if (/^@noble\/hashes\/\w+$|^@exodus\//.test(path)) return { path: standIns };
    const [, name, entry = "index"] = path.split("/");
    const source = join(folder, `packages/${name}/src/${entry}.ts`);
    return existsSync(source) ? { path: source } : undefined;
  };
  await build({
    entryPoints: [join(folder, "apps/agent/src/main.ts")],
    outfile,
    bundle: true,
    format: "esm",
    platform: "node",
    packages: "external",
    // The release keeps its scope when `release:scope` changes that of the work tree.
    plugins: [{ name: "sources", setup: (on) => on.onResolve({ filter: /^@/ }, toSource) }],
  });
  return outfile;
}

onEngine("an agent of 0.6.0", () => {
  it.each(["docker", "raw-exec"])("works on %s, and hands over its Jobs", async (kind) => {
    const folder = await temporaryFolder("released-agent");
    onTestFinished(() => removeFolder(folder));
    chmodSync(folder, 0o755);
    const released = await buildAgent("404e81f9", folder);
    const world = await startWorld(services);
    onTestFinished(world.stop);
    const { client, image } = world;
    const signals = await temporaryFolder("signals");
    onTestFinished(() => removeFolder(signals));
    chmodSync(signals, 0o755);
    const dataDir = join(folder, "data");
    const { agent } = await world.addNode(
      "ams",
      {
        ...(kind === "raw-exec" && { engine: { kind } }),
        dataDir,
        offers: { folders: { signals: { path: signals } } },
      },
      ["sh", "-c", choose, released],
    );
    const hostFolders = [{ name: "signals", target: signals, readOnly: true }];
    const create = (name: string, line: string) => {
      const job = { name, image, command: ["sh", "-c", line], backoffLimit: 0, hostFolders };
      return client.createJob("default", { kind: "Job", ...job });
    };
    const reaches = (name: string, status: string) =>
      eventually(`${name} to be ${status}`, async () => {
        const { job, tasks } = (await client.job("default", name)).state;
        const hasStopped = tasks.every(({ finishedAt }) => finishedAt !== undefined);
        return job.status === status && (status === "running" || hasStopped) ? job : undefined;
      });

    const { stdout, code } = await world.mesh("run", image, "--", "sh", "-c", "echo old; exit 3");
    expect([stdout, code]).toEqual(["old\n", 3]);
    await create("finishes", `echo before; ${untilExists(join(signals, "go"))}; echo after`);
    await create("cancelled", "timeout 600 sleep 600");
    await Promise.all(["finishes", "cancelled"].map((name) => reaches(name, "running")));
    expect(readFileSync(`/proc/${agent.pid()}/cmdline`, "utf8")).toContain(released);

    await agent.kill();
    rmSync(released);
    await agent.start();
    writeFileSync(join(signals, "go"), "");
    await world.mesh("cancel", "cancelled");
    expect(await reaches("finishes", "succeeded")).toMatchObject({ attempts: 1 });
    expect((await world.mesh("logs", "finishes")).stdout).toBe("before\nafter\n");
    await reaches("cancelled", "cancelled");
    expect(foundByNobody(dataDir, "")).toEqual([]);
  });
});

onEngine("an agent of 0.5.0", () => {
  it("logs its refusal, and its node's Job succeeds after its upgrade", async () => {
    const folder = await temporaryFolder("released-agent");
    onTestFinished(() => removeFolder(folder));
    const released = await buildAgent("5172e100", folder);
    const chosen = `${released}.chosen.js`;
    const world = await startWorld(services);
    onTestFinished(world.stop);
    const { client, image } = world;
    const { agent } = await world.addNode("ams", {}, ["sh", "-c", choose, chosen]);
    const statusOf = async () => (await client.job("default", "j")).state.job.status;

    await agent.kill();
    renameSync(released, chosen);
    await agent.start();
    await client.createJob("default", { kind: "Job", name: "j", image, command: ["true"] });
    const refusal = "this server does not support; upgrade the agent";
    await eventually(
      "the refusal in the log",
      async () => agent.log().includes(refusal) || undefined,
    );
    expect((await world.mesh("status")).stdout).toContain("upgrade the agent");
    expect(await statusOf()).toBe("pending");

    await agent.kill();
    rmSync(chosen);
    await agent.start();
    await eventually(
      "the Job's success",
      async () => (await statusOf()) === "succeeded" || undefined,
    );
    expect(await client.tasks("default", { job: "j" })).toHaveLength(1);
  });
});
