import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isStartError } from "@mesh/fleet";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { readSettings } from "../src/settings.ts";

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "mesh-settings-"));
});

afterEach(() => rmSync(folder, { recursive: true, force: true }));

describe("settings", () => {
  it("come from a file and from the environment, which goes first", () => {
    const file = join(folder, "server.json");
    writeFileSync(file, JSON.stringify({ dataDir: "/from/file", port: 1, leaseSeconds: 9 }));
    const environment = {
      MESH_PORT: "2",
      MESH_HOST: "127.0.0.2",
      MESH_OPERATOR_TOKEN: "0123456789abcdef",
      MESH_DEV: "1",
    };
    expect(readSettings(file, environment)).toEqual({
      dataDir: "/from/file",
      port: 2,
      leaseSeconds: 9,
      host: "127.0.0.2",
      operatorToken: "0123456789abcdef",
      dev: true,
    });
    expect(readSettings(undefined, { MESH_DATA_DIR: "/d", MESH_LEASE_SECONDS: "5" })).toEqual({
      dataDir: "/d",
      leaseSeconds: 5,
    });
  });

  it.each(["utf8", "utf16le"] as const)("are read from %s with a mark and CRLF", (encoding) => {
    const file = join(folder, "server.json");
    writeFileSync(file, '\ufeff{\r\n"dataDir": "/srv/Büro"\r\n}\r\n', encoding);
    expect(readSettings(file, {})).toEqual({ dataDir: "/srv/Büro" });
  });

  it("are refused in Latin-1, with the file's name and the fix", () => {
    const file = join(folder, "server.json");
    writeFileSync(file, '{"dataDir": "/srv/Büro"}', "latin1");
    const refusal = {
      code: "config.invalid",
      message: expect.stringContaining(`${file} is not text`),
      help: expect.stringContaining("save it as UTF-8"),
    };
    expect(() => readSettings(file, {})).toThrow(expect.objectContaining(refusal));
  });

  it("include a receiver from MESH_NOTIFY_URL", () => {
    const url = "https://example.org/hook";
    const notify = [{ url }];
    expect(readSettings(undefined, { MESH_NOTIFY_URL: url })).toEqual({ notify });
  });

  it("do not include variables that are empty, as the delivered file has them", () => {
    const file = join(folder, "server.json");
    writeFileSync(file, JSON.stringify({ dataDir: "/from/file" }));
    const empty = { MESH_DATA_DIR: "", MESH_OPERATOR_TOKEN: "", MESH_PORT: "", MESH_TLS_KEY: "" };
    expect(readSettings(file, empty)).toEqual({ dataDir: "/from/file" });
  });

  it.each([
    ["a port that is no number", undefined, { MESH_DATA_DIR: "/d", MESH_PORT: "http" }],
    ["a flag that is none", undefined, { MESH_DATA_DIR: "/d", MESH_DEV: "maybe" }],
    ["a file that is not there", "/nonexistent.json", {}],
  ])("%s is refused with help", (_, file, environment) => {
    let caught: unknown;
    try {
      readSettings(file, environment);
    } catch (error) {
      caught = error;
    }
    expect(isStartError(caught) && caught.code).toBe("config.invalid");
  });
});
