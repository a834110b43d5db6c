import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ModuleResource } from "@mesh/declaration";
import { describe, expect, it, onTestFinished } from "vitest";
import { secretFile } from "../../src/modules/step-secrets.ts";
import {
  createWorld,
  IMAGE,
  moduleOf,
  outcomes,
  scheduled,
  service,
  type WorldOptions,
} from "../support/world.ts";

describe("a cancelled run", () => {
  const runId = "n1.kometa.kometa-sync-202610131210";

  async function hung() {
    const world = createWorld({
      behave: ({ spec }) => ({
        afterMs: spec.environment.MESH_RUN_ID === runId ? 86_400_000 : 60_000,
        exitCode: 0,
      }),
    });
    await world.start();
    await world.declare(moduleOf("kometa", scheduled("*/10 * * * *")));
    await world.until("12:11");
    return world;
  }

  it.each([false, true])("ends, and the next one is left alone; restart: %s", async (restarts) => {
    const world = await hung();
    if (restarts) world.kill();
    world.server.cancel(runId);
    if (restarts) await world.start();
    await world.until("12:22");
    expect(outcomes(world, "kometa-sync")).toEqual([
      expect.stringMatching(/^12:10 cancelled/),
      "12:20 succeeded 0",
    ]);
    expect(world.host().status().current).toBe(true);
  });
});

describe("a step's secret", () => {
  const secrets = [{ name: "tracker", env: "TOKEN" }];
  const token = (value?: string) => [{ name: "tracker", key: "value", value }];
  const seed: ModuleResource = { type: "container", name: "seed", image: IMAGE, "run-once": true };
  const poller = moduleOf("kometa", scheduled("*/10 * * * *", { secrets }));

  async function withToken(options: WorldOptions = {}) {
    const folder = mkdtempSync(join(tmpdir(), "mesh-step-secrets-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "step-secrets.json");
    const world = createWorld({ ...options, secretStore: secretFile(file) });
    await world.start();
    world.server.setSecrets(token("t0ken-one"));
    const valuesOf = (name: string) =>
      world.startsOf(name).map(({ spec }) => spec.secretEnvironment?.TOKEN);
    return { world, file, valuesOf };
  }

  it("reaches a run after a restart without a server, from a private file", async () => {
    const { world, file, valuesOf } = await withToken();
    await world.declare(poller);
    world.server.cut(true);
    world.kill();
    await world.start();
    await world.until("12:11");
    expect(valuesOf("kometa-sync")).toEqual(["t0ken-one"]);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    const { journal } = world;
    const stored = [journal.declaration(), journal.schedules(), journal.records()];
    expect(JSON.stringify(stored)).not.toContain("t0ken-one");
  });

  it("is rotated for the next run, and nothing else starts again", async () => {
    const { world, file, valuesOf } = await withToken({
      behave: ({ spec }) => ({
        afterMs: spec.environment.MESH_NAME === "web" ? 86_400_000 : 1000,
        exitCode: 0,
      }),
    });
    const resources = [{ ...seed, secrets }, service("web"), ...poller.resources];
    await world.declare(moduleOf("kometa", ...resources));
    await world.until("12:11");
    world.server.setSecrets(token("t0ken-two"));
    await world.until("12:21");
    expect(["seed", "web", "kometa-sync"].map(valuesOf)).toEqual([
      ["t0ken-one"],
      [undefined],
      ["t0ken-one", "t0ken-two"],
    ]);
    expect(readFileSync(file, "utf8")).not.toContain("t0ken-one");
  });

  it("keeps its value if a restored server sends an older one", async () => {
    const { world, valuesOf } = await withToken();
    world.server.setSecrets([{ name: "tracker", key: "value", value: "new", updatedAt: 2 }]);
    await world.declare(poller);
    world.server.setSecrets([{ name: "tracker", key: "value", value: "old", updatedAt: 1 }]);
    await world.until("12:11");
    expect(valuesOf("kometa-sync")).toEqual(["new"]);
  });

  it("is masked in the last lines that a run's record has", async () => {
    const { world } = await withToken({
      behave: () => ({ afterMs: 1000, exitCode: 1, output: "refused t0ken-one" }),
    });
    await world.declare(poller);
    await world.until("12:11");
    expect(world.records().at(-1)).toMatchObject({ record: { output: "refused $TOKEN" } });
  });

  it("leaves those lines within their limit, although its name is longer", async () => {
    const output = "ab ".repeat(2000);
    const { world } = await withToken({ behave: () => ({ afterMs: 1000, exitCode: 1, output }) });
    world.server.setSecrets(token("ab"));
    await world.declare(poller);
    await world.until("12:11");
    expect(world.records().at(-1)?.record).toHaveProperty("output.length", 4096);
  });

  it("fails the run once it is deleted", async () => {
    const { world, file, valuesOf } = await withToken();
    await world.declare(poller);
    world.server.setSecrets(token());
    await world.until("12:11");
    expect([valuesOf("kometa-sync"), existsSync(file)]).toEqual([[], false]);
    const message = expect.stringContaining("mesh secret set tracker value");
    expect(world.records()).toMatchObject([{ record: { reason: "neverStarted", message } }]);
  });

  it("is kept after a rejected declaration, and deleted with its last step", async () => {
    const { world, file, valuesOf } = await withToken();
    await world.declare(poller);
    world.server.setSecrets([]);
    await world.declare(moduleOf("kometa", scheduled("* * * * *", { image: `x${IMAGE}` })));
    await world.until("12:11");
    expect(valuesOf("kometa-sync")).toEqual(["t0ken-one"]);
    await world.declare(moduleOf("kometa", scheduled("*/10 * * * *")));
    expect(existsSync(file)).toBe(false);
  });
});
