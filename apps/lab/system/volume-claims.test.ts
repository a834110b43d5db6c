import { existsSync, readdirSync, rmSync } from "node:fs";
import { expect, it, onTestFinished, vi } from "vitest";
import { startWorld } from "../src/index.ts";
import { onEngine, services } from "./scenario.ts";

onEngine("a volume claim", () => {
  it("is located and deleted, and only then does a Job find it empty", async () => {
    const world = await startWorld(services);
    onTestFinished(() => world.stop());
    await world.addNode("ams");
    const run = (line: string) =>
      world.mesh("run", world.image, "-v", "cache:/cache", "--", "sh", "-c", line);
    expect(await run("touch /cache/old")).toMatchObject({ code: 0 });

    const [{ path }] = JSON.parse((await world.mesh("get", "claims", "-o", "json")).stdout);
    expect(readdirSync(path)).toEqual(["old"]);
    expect((await world.mesh("get", "claims")).stdout).toMatch(/cache +unused +ams/);
    expect((await world.mesh("describe", "claim", "cache")).stdout).toContain(path);
    expect((await world.mesh("describe", "node", "ams")).stdout).toContain(path);

    expect((await world.mesh("delete", "claim", "cache")).stdout).toContain(path);
    expect(await run("touch /cache/new")).toMatchObject({ code: 0 });
    expect(readdirSync(path)).toEqual(["new"]);

    rmSync(path, { recursive: true });
    const lost = await run("true");
    expect(lost.code).not.toBe(0);
    expect(lost.stderr).toContain(`the data of claim cache is missing from ${path}`);
    expect(existsSync(path)).toBe(false);
    await world.mesh("delete", "claim", "cache");
    expect(await run("true")).toMatchObject({ code: 0 });

    await world.mesh("delete", "claim", "cache");
    await vi.waitUntil(() => !existsSync(path), { timeout: 60_000 });
  });
});
