import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startTestServer, type TestServer } from "../support/server.ts";

const OPERATOR = "operator-token-0123456789";

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ operatorToken: OPERATOR });
});
afterAll(() => server.stop());

describe("mesh backup", () => {
  it("saves the state for its owner alone, in place of an earlier backup", async () => {
    const file = join(server.folder, "mesh.backup");
    for (const path of [file, `${file}.part`]) writeFileSync(path, "earlier", { mode: 0o644 });
    const { out, exitCode } = await server.mesh(["backup", "mesh.backup", "--token", OPERATOR]);
    expect([exitCode, out]).toEqual([
      0,
      `backup written to mesh.backup: ${statSync(file).size} bytes`,
    ]);
    expect(readFileSync(file).subarray(0, 15).toString()).toBe("SQLite format 3");
    expect(statSync(file).mode & 0o077).toBe(0);
  });

  it("reports what is wrong, and leaves no file behind", async () => {
    const before = readdirSync(server.folder);
    const refused = await server.mesh(["backup", "none"]);
    expect(refused).toMatchObject({ exitCode: 1, out: "" });
    expect(refused.err).toMatch(/^error: a token is required\nhelp: /);
    const nowhere = await server.mesh(["backup", "no/such/folder", "--token", OPERATOR]);
    expect(nowhere.err).toMatch(/^error: no\/such\/folder was not written: ENOENT/);
    expect(readdirSync(server.folder)).toEqual(before);
  });
});
