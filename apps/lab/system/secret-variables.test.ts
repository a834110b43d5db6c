import { createHash, randomUUID } from "node:crypto";
import { chmodSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { eventually, startWorld } from "../src/index.ts";
import { removeFolder, temporaryFolder } from "../src/temporary-folder.ts";
import { filesIn, onEngine, services, untilExists } from "./scenario.ts";

/** Empty for a file or process that has gone meanwhile. */
function read(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

onEngine("a secret as a variable", () => {
  it.each(["docker", "raw-exec"])("reaches its process on %s, and nothing else", async (kind) => {
    const folder = await temporaryFolder("secret-variables");
    onTestFinished(() => removeFolder(folder));
    const signals = await temporaryFolder("signals");
    onTestFinished(() => removeFolder(signals));
    for (const path of [folder, signals]) chmodSync(path, 0o755);
    const world = await startWorld(services);
    onTestFinished(world.stop);
    const { client, image } = world;
    const dataDir = join(folder, "data");
    const { agent } = await world.addNode("ams", {
      ...(kind === "raw-exec" && { engine: { kind } }),
      dataDir,
      offers: { folders: { signals: { path: signals } } },
    });
    const marker = randomUUID();
    const password = ` ${marker}="a" '$HOME' \\n é\n=${marker}\n`;
    await client.setSecret("default", "db", { user: "app", password });
    const secrets = [
      { name: "db", key: "user", env: "DB_USER" },
      { name: "db", key: "password", env: "DB_PASSWORD" },
    ];
    const line = `printf %s "$DB_USER$DB_PASSWORD$MESH_SECRETS" | sha256sum
      ${untilExists(join(signals, "go"))}`;
    const hostFolders = [{ name: "signals", target: signals, readOnly: true }];
    const job = { name: "dump", image, command: ["sh", "-c", line], secrets, hostFolders };
    await world.apply(JSON.stringify(job));
    await world.apply(JSON.stringify({ ...job, name: "broken", command: ["/missing"] }));
    const reaches = (name: string, status: string) =>
      eventually(`${name} to be ${status}`, async () => {
        const { job } = (await client.job("default", name)).state;
        return job.status === status ? job : undefined;
      });
    await Promise.all([reaches("dump", "running"), reaches("broken", "failed")]);

    const pids = readdirSync("/proc").filter((name) => /^\d+$/.test(name));
    const files = [...filesIn(dataDir), ...pids.map((pid) => `/proc/${pid}/cmdline`)];
    expect(files.filter((path) => read(path).includes(marker))).toEqual([]);
    const containers = await world.containers({ "mesh.kind": "task" });
    const shown = containers.map(({ Config, ...rest }) => ({ ...rest, ...Config, Env: [] }));
    expect(JSON.stringify(shown)).not.toContain(marker);

    await agent.kill();
    await agent.start();
    writeFileSync(join(signals, "go"), "");
    expect(await reaches("dump", "succeeded")).toMatchObject({ attempts: 1 });
    const digest = createHash("sha256").update(`app${password}`).digest("hex");
    expect((await world.mesh("logs", "dump")).stdout).toBe(`${digest}  -\n`);

    const { name: _, ...jobTemplate } = job;
    const file = join(folder, "nightly.yaml");
    const cronJob = { name: "nightly", schedule: "0 3 * * *", suspended: true, jobTemplate };
    writeFileSync(file, JSON.stringify(cronJob));
    const changes = [await world.mesh("diff", "-f", file), await world.mesh("apply", "-f", file)];
    const { stdout } = await world.mesh("describe", "cronjob", "nightly");
    expect(stdout).toMatch(/^limits +cpu none, memory none$/m);
    expect(stdout).toContain("$DB_PASSWORD from db/password");
    const views = [
      changes,
      stdout,
      await world.mesh("describe", "job", "dump"),
      await world.mesh("describe", "job", "broken"),
      await world.mesh("get", "jobs", "-o", "json"),
      await world.mesh("status"),
      await client.tasks("default"),
      await client.events({ after: 0, limit: 500 }),
      agent.log(),
      world.server.log(),
    ];
    expect(JSON.stringify(views)).toContain("DB_PASSWORD");
    expect(JSON.stringify(views)).not.toContain(marker);
  });
});
