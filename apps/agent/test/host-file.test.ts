import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { isStartError } from "@mesh/host";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { noEngine, readHostConfig } from "../src/host-file.ts";

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "mesh-host-file-"));
});

afterEach(() => rmSync(folder, { recursive: true, force: true }));

function file(text: string): string {
  const path = join(folder, "host.yaml");
  writeFileSync(path, text);
  return path;
}

function errorOf(read: () => unknown): string {
  try {
    read();
    return "read";
  } catch (error) {
    if (!isStartError(error)) throw error;
    return `${error.code}: ${error.message}`;
  }
}

const LEAST = "node: n1\nserver: http://127.0.0.1:7373\n";

describe("the host's own file", () => {
  it.each(["utf8", "utf16le"] as const)("and a token are read from %s with a mark", (encoding) => {
    const [path, token] = [join(folder, "host.yaml"), join(folder, "token")];
    const text = `${LEAST}tokenFile: ${token}\nlabels:\n  room: |\n    Büro\n    2\n`;
    writeFileSync(path, `\ufeff${text.replaceAll("\n", "\r\n")}`, encoding);
    writeFileSync(token, "\ufeffhush\r\n", encoding);
    const config = { node: "n1", token: "hush", labels: { room: "Büro\n2\n" } };
    expect(readHostConfig(path, {})).toMatchObject(config);
  });

  it.each(["host.yaml", "token"])("is refused if %s is Latin-1", (name) => {
    writeFileSync(join(folder, "token"), "hush");
    const path = file(`${LEAST}tokenFile: ${join(folder, "token")}\n`);
    writeFileSync(join(folder, name), "# Büro\n", { encoding: "latin1", flag: "a" });
    const refusal = `config.invalid: ${join(folder, name)} is not text`;
    expect(errorOf(() => readHostConfig(path, {}))).toContain(refusal);
  });

  it.each(["labels:\u00a0{}", "token: \u00a0hush", "labels: {\u00a0room: a}"])(
    "is refused for the no-break space in %j",
    (line) => {
      const refusal = /^config.invalid: .*host.yaml:3: U\+00A0 looks like a space/;
      expect(errorOf(() => readHostConfig(file(`${LEAST}${line}\n`), {}))).toMatch(refusal);
    },
  );

  it("as shipped matches its comments", () => {
    const delivered = fileURLToPath(new URL("../host.example.yaml", import.meta.url));
    expect(readHostConfig(delivered, {})).toMatchObject({
      node: "atlas-1",
      serverUrl: "http://127.0.0.1:7373",
      dataDir: "/var/lib/mesh/.state",
      engine: { kind: "docker", socketPath: "/var/run/docker.sock" },
      bound: {
        roots: ["/var/lib/mesh", "/etc/mesh"],
        registries: ["docker.io", "ghcr.io"],
        maximum: { schedules: 100, memory: 4 * 1024 ** 3, cpu: 2000, pids: 512 },
      },
      stopGraceSeconds: 10,
    });
  });

  it("takes a number as a quantity", () => {
    const path = file(`${LEAST}capacity: {cpu: 1.5, memory: 1073741824}\n`);
    expect(readHostConfig(path, {}).capacity).toEqual({
      cpuMillicores: 1500,
      memoryBytes: 2 ** 30,
    });
  });

  it("may be JSON, and the environment goes before it", () => {
    const path = file('{"node": "n1", "server": "http://a", "dataDir": "/x"}');
    const environment = {
      MESH_NODE: "n2",
      MESH_ENGINE_SOCKET: "/e.sock",
      MESH_HOST_PREFIX: "/p",
      MESH_TOKEN: "t",
    };
    expect(readHostConfig(path, environment)).toMatchObject({
      node: "n2",
      serverUrl: "http://a",
      dataDir: "/x",
      hostPrefix: "/p",
      token: "t",
      engine: { kind: "docker", socketPath: "/e.sock" },
    });
    expect(readHostConfig(undefined, { MESH_NODE: "n3", MESH_SERVER: "http://b" })).toMatchObject({
      node: "n3",
    });
  });

  it("sets when images are pruned", () => {
    const read = (value: string) =>
      readHostConfig(file(`${LEAST}pruneImagesAfterSeconds: ${value}\n`), {});
    expect(read("60").pruneImagesAfterSeconds).toBe(60);
    expect(read("never").pruneImagesAfterSeconds).toBe("never");
    for (const value of ["0", "7d", ".inf", "false"]) {
      expect(() => read(value)).toThrow(/pruneImagesAfterSeconds: .*at least 60 seconds, or never/);
    }
  });

  const withoutInit = (value: string) =>
    readHostConfig(file(`${LEAST}imagesWithoutInit: ${value}\n`), {}).imagesWithoutInit;

  it("lists the images that run without the init", () => {
    expect(withoutInit("[alpine, localhost:5000/app]")).toEqual(["alpine", "localhost:5000/app"]);
    expect(withoutInit("all")).toBe("all");
  });

  it.each([
    ["alpine", /imagesWithoutInit: .*a list of images, or all/],
    ["true", /imagesWithoutInit: .*a list of images, or all/],
    ["[all]", /imagesWithoutInit.0: .*without a list/],
    ["[busybox, alpine:3]", /imagesWithoutInit.1: .*without a tag or digest/],
    [`[alpine@sha256:${"a".repeat(64)}]`, /imagesWithoutInit.0: .*without a tag or digest/],
    ["[ghcr.io/shop/*]", /imagesWithoutInit.0: .*an image name/],
  ])("refuses imagesWithoutInit: %s", (value, message) => {
    expect(() => withoutInit(value)).toThrow(message);
  });

  it("limits how much output is sent", () => {
    const path = file(`${LEAST}output: {wholeCharacters: 0, charactersPerSecond: 10}\n`);
    expect(readHostConfig(path, {}).output).toEqual({
      wholeCharacters: 0,
      charactersPerSecond: 10,
    });
  });

  it("takes tokens from files of their own, and the join token from the environment too", () => {
    writeFileSync(join(folder, "token"), "s3cret\n");
    const path = file(`${LEAST}tokenFile: ${join(folder, "token")}\n`);
    expect(readHostConfig(path, {})).toMatchObject({ token: "s3cret", joinToken: undefined });
    const joining = file(`${LEAST}joinTokenFile: ${join(folder, "token")}\n`);
    expect(readHostConfig(joining, {})).toMatchObject({ token: undefined, joinToken: "s3cret" });
    expect(readHostConfig(joining, { MESH_JOIN_TOKEN: "j" }).joinToken).toBe("j");
  });

  it("chooses raw-exec only where it says so (R7)", () => {
    expect(readHostConfig(file(LEAST), {}).engine).toBeUndefined();
    const raw = readHostConfig(file(`${LEAST}engine: {kind: raw-exec}\n`), {});
    expect(raw.engine).toEqual({ kind: "raw-exec" });
  });

  const bad: [string, string, RegExp][] = [
    ["an unknown setting", `${LEAST}privileged: true\n`, /privileged: there is no such setting/],
    ["a server that is no address", "node: n1\nserver: here\n", /server/],
    ["no node", "server: http://a\n", /node: is missing/],
    [
      "an amount that is none",
      `${LEAST}bound: {maximum: {memory: lots}}\n`,
      /bound\.maximum\.memory/,
    ],
    ["a key twice", `${LEAST}node: n2\n`, /is invalid: .*unique/],
    ["a list", "- 1\n", /invalid agent configuration|expected a map/],
  ];
  for (const [what, text, wanted] of bad) {
    it(`with ${what} is refused with the setting's name`, () => {
      const message = errorOf(() => readHostConfig(file(text), {}));
      expect(message).toMatch(/^config\.invalid/);
      expect(message).toMatch(wanted);
    });
  }

  it("that is not there is one clear line", () => {
    expect(errorOf(() => readHostConfig(join(folder, "none.yaml"), {}))).toMatch(/cannot be read/);
  });

  it("without a container engine, the help gives a valid setting", () => {
    const { help } = noEngine("/etc/mesh/agent.yaml");
    const [, line = ""] = /write `(.+)` into \/etc\/mesh\/agent\.yaml$/.exec(help) ?? [];
    expect(readHostConfig(file(`${LEAST}${line}\n`), {}).engine).toEqual({ kind: "raw-exec" });
    expect(noEngine(undefined).help).toMatch(/start mesh-agent --config host\.yaml$/);
  });
});

it.each([
  ["token: 918273", "token: must be string"],
  ["registryCredentials: {ghcr.io: 'me:918273'}", "registryCredentials.ghcr.io"],
  ["token: a918273\ntoken: b918273", "line 4"],
])("an error in %j does not quote the credential", (text, place) => {
  const message = errorOf(() => readHostConfig(file(LEAST + text), {}));
  expect(message).toContain(place);
  expect(message).not.toContain("918273");
});
