import { expect, it, onTestFinished } from "vitest";
import { mesh } from "../support/mesh.ts";
import { startTestServer } from "../support/server.ts";

it("mesh run sets the entrypoint, limits, pull policy and disconnect tolerance", async () => {
  const server = await startTestServer();
  onTestFinished(() => server.stop());
  const line = "run -d --entrypoint sh --cpu-limit none --memory-limit 1Gi --pull missing";
  const words = [...line.split(" "), "--disconnect-tolerance", "10m", "busybox:1.36"];
  const ran = await mesh([...words, "--server", server.url]);
  expect((await server.client.job("default", ran.out)).state.job.spec).toMatchObject({
    entrypoint: ["sh"],
    resources: { cpu: "100m", limits: { cpu: "none", memory: "1Gi" } },
    imagePullPolicy: "IfNotPresent",
    disconnectToleranceSeconds: 600,
  });
  const refused = await mesh([...words, "--pull", "daily", "--server", server.url]);
  expect(refused.err).toContain('"daily" is not a pull policy');
});
