import { expect, it } from "vitest";
import { hostOf, IMAGE, nodeRequest, SECOND, startBench } from "../support/harness.ts";

it("places more distinct Jobs than SQLite allows terms in a statement", async () => {
  const bench = await startBench();
  const { mesh, advance } = bench;
  const capacity = { cpuMillicores: 1_000_000, memoryBytes: 1024 ** 4 };
  await mesh.register({ ...nodeRequest("a"), capacity });
  const host = hostOf(bench);
  for (let i = 1; i <= 620; i += 1) {
    const volumeClaims = i % 10 === 0 ? [{ claim: `c${i}`, target: "/data" }] : [];
    const resources = { cpu: `${i}m` };
    await mesh.createJob("default", {
      kind: "Job",
      name: `j${i}`,
      image: IMAGE,
      resources,
      volumeClaims,
    });
  }
  await advance(10 * SECOND);
  await host.tasks();
  expect(await host.tasks()).toHaveLength(620);
}, 120_000);
