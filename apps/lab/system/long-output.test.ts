import { expect, it, onTestFinished } from "vitest";
import { startWorld } from "../src/index.ts";
import { onEngine, services } from "./scenario.ts";

const LINES = 1_000_000;

onEngine("a burst of output under the default settings", () => {
  it.each([
    ["Docker", {}],
    ["raw-exec", { engine: { kind: "raw-exec" } }],
  ])("arrives whole on %s", async (_, configuration) => {
    const world = await startWorld(services);
    onTestFinished(world.stop);
    await world.addNode("ams", configuration);
    const { code, stdout } = await world.mesh("run", world.image, "--", "seq", String(LINES));
    const lines = stdout.trimEnd().split("\n");
    const firstWrong = lines.find((line, index) => line !== String(index + 1));
    expect({ code, count: lines.length, firstWrong }).toEqual({ code: 0, count: LINES });
  });
});
