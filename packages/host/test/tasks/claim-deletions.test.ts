import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { HeartbeatRequest, Lease } from "@mesh/protocol";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createWorld } from "../support/world.ts";

/** An agent with a full disk and a stopped engine, beside a folder that must stay. */
async function started() {
  const root = fs.mkdtempSync(join(tmpdir(), "mesh-claims-"));
  onTestFinished(() => void execFileSync("rm", ["-rf", root]));
  const [claim, other] = [join(root, "volumes/team/data"), join(root, "volumes/team/other")];
  for (const folder of [claim, other]) {
    fs.mkdirSync(folder, { recursive: true });
    fs.writeFileSync(join(folder, "file"), "");
  }
  const settings = { volumesFolder: join(root, "volumes") };
  const world = createWorld({ settings, checkDisks: () => "the disk is full" });
  world.engine.setAvailable(false);
  const { client } = world.server;
  const { heartbeat } = client;
  let deleteClaims: Lease["deleteClaims"];
  const requests: HeartbeatRequest[] = [];
  client.heartbeat = async (request) => {
    requests.push(request);
    return { ...(await heartbeat(request)), deleteClaims };
  };
  await world.start();
  /** Asks for a deletion until the agent reports its result. */
  const remove = async (deletion: { id?: string; namespace?: string; claim?: string } = {}) => {
    deleteClaims = [{ id: "1", namespace: "team", claim: "data", ...deletion }];
    requests.length = 0;
    const reported = async () => {
      await world.clock.advanceTo(world.clock.now() + 15_000);
      return requests.at(-1)?.deletedClaims;
    };
    const results = await vi.waitUntil(reported, { timeout: 30_000 });
    deleteClaims = undefined;
    await world.clock.advanceTo(world.clock.now() + 30_000);
    expect(requests.at(-1)).not.toHaveProperty("deletedClaims");
    expect(fs.readdirSync(other)).toEqual(["file"]);
    return results;
  };
  return { world, claim, other, remove };
}

describe("a deleted claim", () => {
  it("is removed whatever it holds, and no link in it is followed", async () => {
    const { claim, other, remove } = await started();
    fs.symlinkSync(other, join(claim, "absolute"));
    fs.symlinkSync("../other/file", join(claim, "relative"));
    fs.writeFileSync(Buffer.concat([Buffer.from(`${claim}/`), Buffer.from([0xff])]), "");
    // Wraps a folder again and again, until its path is longer than the system allows.
    const [inner, outer] = [join(claim, "x".repeat(250)), join(claim, "outer")];
    fs.mkdirSync(inner);
    for (let depth = 0; depth < 20; depth += 1) {
      fs.mkdirSync(outer);
      fs.renameSync(inner, join(outer, "x".repeat(250)));
      fs.renameSync(outer, inner);
    }
    fs.chmodSync(inner, 0);
    expect(await remove()).toEqual([{ id: "1" }]);
    expect(fs.existsSync(claim)).toBe(false);
  });

  it("loses only the link if it is one, and is done if it is absent", async () => {
    const { claim, other, remove } = await started();
    fs.rmSync(claim, { recursive: true });
    fs.symlinkSync(other, claim);
    expect(await remove()).toEqual([{ id: "1" }]);
    expect(fs.existsSync(claim)).toBe(false);
    expect(await remove({ id: "2" })).toEqual([{ id: "2" }]);
  });

  it("is removed once, even if the request is repeated after a restart", async () => {
    const { world, claim, remove } = await started();
    await remove();
    fs.mkdirSync(claim);
    world.kill();
    await world.start();
    expect(await remove()).toEqual([{ id: "1" }]);
    expect(fs.existsSync(claim)).toBe(true);
  });

  it.each([{ claim: "." }, { claim: ".." }, { claim: "data/../other" }, { namespace: "./team" }])(
    "must have a valid name, not %j",
    async (names) => {
      const { claim, remove } = await started();
      const error = expect.stringMatching(/is not a valid claim name/);
      expect(await remove(names)).toEqual([{ id: "1", error }]);
      expect(fs.existsSync(claim)).toBe(true);
    },
  );
});
