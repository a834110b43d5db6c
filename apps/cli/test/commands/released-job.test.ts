import { expect, it, onTestFinished } from "vitest";
import { unpackServer } from "../../../../packages/fleet/test/fixtures/unpack.ts";
import { temporaryFolder } from "../support/mesh.ts";
import { startTestServer } from "../support/server.ts";

it("mesh diff agrees with apply on a Job that 0.5.0 stored with its default limits", async () => {
  const folder = temporaryFolder();
  onTestFinished(folder.remove);
  const server = await startTestServer({ dataDir: unpackServer("5172e100", folder.path) });
  onTestFinished(server.stop);
  const specs = (await server.client.jobs("default")).map(({ state }) => state.job.spec);
  const { resources, ...spec } = specs.find(({ name }) => name === "marked") ?? {};
  const diff = (fields: object) =>
    server.mesh(["diff", "-f", "-"], JSON.stringify({ kind: "Job", ...spec, ...fields }));
  expect(resources).toEqual({ cpu: "100m", memory: "128Mi" });
  expect(await diff({})).toMatchObject({ exitCode: 0, out: "" });
  expect((await diff({ command: ["other"] })).out).toContain("apply refuses a changed Job");
});
