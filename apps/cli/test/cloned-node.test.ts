import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startServer } from "@mesh/fleet";
import { startAgent } from "@mesh/host";
import { createClient } from "@mesh/protocol";
import { expect, it, onTestFinished } from "vitest";
import { temporaryFolder } from "./support/mesh.ts";

const SOON = { timeout: 30_000 };

async function fleet() {
  const { path, remove } = temporaryFolder();
  onTestFinished(remove);
  const dataDir = join(path, "server");
  const server = await startServer({ dataDir, dev: true, port: 0, log: "silent", leaseSeconds: 9 });
  onTestFinished(server.stop);
  const mesh = createClient({ baseUrl: server.url, fetch });
  const [starts, end] = [join(path, "starts"), join(path, "end")];
  const script = `echo x >> ${starts}; while [ -d ${path} ] && [ ! -e ${end} ]; do sleep 0.1; done`;
  const job = async () => (await mesh.job("default", "j")).state;
  return {
    mesh,
    job,
    copy: () => cpSync(join(path, "original"), join(path, "clone"), { recursive: true, filter }),
    async start(disk: string) {
      const agent = await startAgent({
        node: "web",
        serverUrl: server.url,
        dataDir: join(path, disk),
        hostPrefix: join(path, `${disk}-root`),
        accounts: "own",
        engine: { kind: "raw-exec" },
        log: "silent",
      });
      let stopped: Promise<void> | undefined;
      const stop = () => {
        stopped ??= agent.stop();
        return stopped;
      };
      onTestFinished(stop);
      return stop;
    },
    async run() {
      const spec = { name: "j", image: "none:1", command: ["sh", "-c", script] };
      await mesh.createJob("default", { kind: "Job", ...spec });
      await expect
        .poll(() => mesh.tasks("default", { job: "j" }), SOON)
        .toMatchObject([{ task: { actualStatus: "running" } }]);
      await expect.poll(() => existsSync(starts), SOON).toBe(true);
    },
    async expectOneSuccessfulProcess() {
      writeFileSync(end, "");
      await expect.poll(async () => (await job()).job.status, SOON).toBe("succeeded");
      expect(readFileSync(starts, "utf8")).toBe("x\n");
    },
  };
}

/** Named pipes cannot be copied. */
const filter = (file: string) => !file.endsWith("/fifo");

it.each(["before", "during"])(
  "a data folder copied %s a run leaves the run alone",
  async (when) => {
    const { mesh, start, copy, run, expectOneSuccessfulProcess } = await fleet();
    await start("original");
    await expect.poll(() => mesh.nodes(), SOON).toHaveLength(1);
    if (when === "before") copy();
    await run();
    if (when === "during") copy();
    await start("clone");
    await expect.poll(() => mesh.attention(), SOON).toMatchObject([{ condition: "duplicated" }]);
    await expectOneSuccessfulProcess();
  },
);

it("a restarted agent adopts its run, and is never refused", async () => {
  const { mesh, start, run, expectOneSuccessfulProcess } = await fleet();
  const stop = await start("original");
  await run();
  await stop();
  await start("original");
  await expectOneSuccessfulProcess();
  const types = (await mesh.events({ after: 0 })).map(({ type }) => type);
  expect(types).toContain("job.succeeded");
  expect(types).not.toContain("node.agent-refused");
});
