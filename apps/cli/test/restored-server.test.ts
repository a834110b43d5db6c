import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { restoreState, startServer } from "@mesh/fleet";
import { startAgent } from "@mesh/host";
import { expect, it, onTestFinished } from "vitest";
import { mesh, temporaryFolder } from "./support/mesh.ts";

const SOON = { timeout: 30_000 };

/** A server and a raw-exec agent. What runs there appends to the file `seen`. */
async function startFleet() {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const [dataDir, backup, seen] = [join(path, "server"), join(path, "b.db"), join(path, "seen")];
  const start = (port: number) => startServer({ dataDir, dev: true, port, log: "silent" });
  let server = await start(0);
  onTestFinished(() => server.stop());
  const agent = await startAgent({
    node: "web",
    serverUrl: server.url,
    dataDir: join(path, "agent"),
    hostPrefix: join(path, "root"),
    accounts: "own",
    engine: { kind: "raw-exec" },
    log: "silent",
  });
  onTestFinished(() => agent.stop());
  const run = async (line: string, stdin = "") =>
    (await mesh(line.split(" "), { env: { MESH_SERVER: server.url }, stdin })).out;
  const steps = () => (existsSync(seen) ? readFileSync(seen, "utf8") : "");
  const restore = async () => {
    await server.stop();
    await restoreState({ dataDir }, { backup });
    server = await start(server.port);
  };
  return { path, backup, seen, run, steps, restore };
}

it("a restore repeats no Job, and one that still runs reports its result", async () => {
  const { path, backup, seen, run, steps, restore } = await startFleet();
  for (const name of ["done", "slow"]) {
    const wait = `while [ -d ${path} ] && [ ! -e ${path}/${name} ]; do sleep 0.1; done`;
    const command = ["sh", "-c", `echo ${name} >> ${seen}; ${wait}`];
    await run("apply -f -", JSON.stringify({ name, image: "none", command, backoffLimit: 2 }));
    await expect.poll(steps, SOON).toContain(name);
  }
  await run(`backup ${backup}`);
  writeFileSync(join(path, "done"), "");
  await expect.poll(() => run("get job done"), SOON).toContain("succeeded");
  // An agent forgets an acknowledged task when a later poll returns.
  for (const _ of [1, 2]) await run("run none -- true");
  await restore();
  await expect.poll(() => run("status"), SOON).toContain("may have run since the backup");
  expect(await run("describe job done")).toMatch(/unknown: it may have run since the backup/);
  expect((await run("describe job done")) + (await run("status"))).not.toContain("failure rule");
  writeFileSync(join(path, "slow"), "");
  await expect.poll(() => run("get job slow"), SOON).toContain("succeeded");
  expect(steps()).toBe("done\nslow\n");
  await run("rerun done --wait");
  expect(steps()).toBe("done\nslow\ndone\n");
}, 60_000);

it("a restore runs no old step, and applying the current module ends the hold", async () => {
  const { backup, seen, run, steps, restore } = await startFleet();
  const deploy = (version: string) => {
    const command = ["sh", "-c", `echo ${version} >> ${seen}`];
    const image = `none@sha256:${"0".repeat(64)}`;
    const resources = [{ type: "container", name: "migrate", image, "run-once": true, command }];
    return run("apply -f -", JSON.stringify({ module: "shop", version: 1, resources }));
  };
  const untilCurrent = () => expect.poll(() => run("get nodes"), SOON).toMatch(/web +yes +yes/);
  await untilCurrent();
  await deploy("v1");
  await run("assign shop --node web");
  await untilCurrent();
  await run(`backup ${backup}`);
  await deploy("v2");
  await untilCurrent();
  await restore();
  await expect.poll(() => run("status"), SOON).toContain("another version of shop");
  expect(await run("describe node web")).toMatch(
    /^Modules that differ.*\n.*\n +shop +.*another version/m,
  );
  expect(await run("get nodes")).toMatch(/LEASE +DIFFERING\n.* shop$/);
  await deploy("v2");
  await untilCurrent();
  expect((await run("get nodes")) + (await run("describe node web"))).not.toMatch(/differ/i);
  expect(steps()).toBe("v1\nv2\n");
}, 60_000);
