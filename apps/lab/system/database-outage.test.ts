import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { it } from "vitest";
import { startLink, startPostgres, startWorld } from "../src/index.ts";
import { onEngine, services, shell } from "./scenario.ts";

const onPostgres = it.skipIf(services.MESH_TEST_POSTGRES_URL === undefined);

// Concurrent, because the first mostly waits.
onEngine("an outage of the control plane (S4)", { concurrent: true }, () => {
  onPostgres(
    "a two-minute Job with a secret runs once through a minute without the database",
    async ({ expect, onTestFinished }) => {
      const postgres = await startPostgres();
      onTestFinished(postgres.stop);
      const url = new URL(postgres.url);
      const link = await startLink(Number(url.port));
      onTestFinished(link.stop);
      url.port = new URL(link.url).port;
      const world = await startWorld(services, { databaseUrl: url.href });
      onTestFinished(world.stop);
      await world.addNode("ams");
      await world.client.setSecret("default", "token", { value: "of-gold" });
      await world.apply(`{ name: long, image: "${world.image}", secrets: [{ name: token }],
      command: ${shell("echo start; sleep 120; wc -c < /run/secrets/token")} }`);
      const status = async () => (await world.client.job("default", "long")).state.job.status;
      await expect.poll(status, { timeout: 60_000, interval: 500 }).toBe("running");

      // Connections are first refused, and then accepted without ever being answered.
      await link.cut();
      await sleep(30_000);
      await link.restore();
      await link.stall(30_000);

      await expect.poll(status, { timeout: 100_000, interval: 1_000 }).toBe("succeeded");
      expect(await world.client.tasks("default")).toMatchObject([{ output: "start\n7\n" }]);
      const events = await world.client.events({ after: 0, limit: 500 });
      expect(events.map(({ type }) => type)).not.toContain("node.lost");
    },
  );

  onPostgres(
    "the chaos run keeps every law through outages and a partition",
    async ({ expect }) => {
      const program = fileURLToPath(new URL("../chaos/run.mjs", import.meta.url));
      const args = [
        program,
        "--seed",
        "7",
        "--kills",
        "3",
        "--url",
        `${services.MESH_TEST_POSTGRES_URL}`,
      ];
      const { stdout, stderr } = await promisify(execFile)(process.execPath, args).catch(
        (error) => error,
      );
      expect(stdout + stderr).toMatch(/ (?:[4-9]|\d\d) outages.*\nevery law was kept/);
    },
  );
});
