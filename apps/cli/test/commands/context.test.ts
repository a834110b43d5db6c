import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { mesh, temporaryFolder } from "../support/mesh.ts";

let home: ReturnType<typeof temporaryFolder>;
beforeEach(() => {
  home = temporaryFolder();
});
afterEach(() => home.remove());

const run = (argv: string, given: Parameters<typeof mesh>[1] = {}) =>
  mesh(argv.split(" "), { ...given, env: { HOME: home.path, ...given.env } });

/** Which server a command asked, and with which token. */
async function asked(argv: string, env: Record<string, string> = {}) {
  const seen: { url: string; token: string | undefined }[] = [];
  const fetch = (async (url: string, { headers }: { headers: Record<string, string> }) => {
    seen.push({ url, token: headers.authorization });
    return new Response('{"items":[]}');
  }) as unknown as typeof globalThis.fetch;
  const { err } = await run(argv, { env, fetch });
  return seen[0] ?? err;
}

describe("mesh context", () => {
  it("keeps servers by name, the first one in use, in a file that only its owner reads", async () => {
    const made = await run("context set office --server https://mesh.example.com --token abc");
    expect(made.out).toBe("context office is https://mesh.example.com; in use");
    await run("context set lab --server http://lab:7373 --namespace tests");
    expect((await run("context")).out.split("\n").map((line) => line.trimEnd())).toEqual([
      "NAME    SERVER                    NAMESPACE  TOKEN  IN USE",
      "office  https://mesh.example.com  default    yes    yes",
      "lab     http://lab:7373           tests      no     no",
    ]);
    const file = join(home.path, ".config/mesh/contexts.json");
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect((await run("context use lab")).out).toBe("switched to lab: http://lab:7373");
    expect(await asked("get jobs")).toMatchObject({
      url: "http://lab:7373/v1/namespaces/tests/jobs",
    });
  });

  it("what is typed wins over the environment, and that over the context in use", async () => {
    await run("context set office --server http://office --token abc");
    await run("context set lab --server http://lab");
    const token = "Bearer abc";
    const at = (host: string) => `http://${host}/v1/nodes`;
    const env = { MESH_SERVER: "http://env" };
    expect(await asked("get nodes")).toEqual({ url: at("office"), token });
    expect(await asked("get nodes --context lab")).toEqual({ url: at("lab"), token: undefined });
    expect(await asked("get nodes", { MESH_CONTEXT: "lab" })).toMatchObject({ url: at("lab") });
    expect(await asked("get nodes --context office", env)).toEqual({ url: at("office"), token });
    expect(await asked("get nodes", { MESH_TOKEN: "own" })).toMatchObject({ token: "Bearer own" });
    const both = { ...env, MESH_TOKEN: "own" };
    expect(await asked("get nodes --context office", both)).toMatchObject({ token });
    // The token of a context goes to no other server.
    expect((await run("context use lab", { env })).out).toContain("environment: http://env");
    expect(await asked("get nodes", env)).toEqual({ url: at("env"), token: undefined });
    expect(await asked("get nodes --server http://typed")).toEqual({
      url: at("typed"),
      token: undefined,
    });
  });

  it("lines to type next go to the same server and namespace", async () => {
    await run("context set office --server http://office --token abc");
    await run("context set lab --server http://lab --namespace tests");
    const at = Date.parse("2026-10-13T12:00:00Z");
    const failed = { kind: "failed", work: "a", jobId: "a", count: 1, firstAt: at, lastAt: at };
    const jobs = ["tests", "web"].map((namespace) => ({ ...failed, namespace, message: "" }));
    const fetch = (async (url: string) =>
      new Response(
        url.endsWith("about") ? "{}" : JSON.stringify({ items: jobs }),
      )) as typeof globalThis.fetch;
    const again = async (argv: string) => (await run(argv, { fetch })).out.match(/mesh rerun .*/g);
    expect(await again("status --context lab")).toEqual([
      "mesh rerun a --context lab",
      "mesh rerun a -n web --context lab",
    ]);
    expect(await again("status -n web")).toEqual(["mesh rerun a -n tests", "mesh rerun a -n web"]);
  });

  it("a server that has moved is not sent the old one's token", async () => {
    await run("context set office --server http://office --token abc");
    await run("context set office --server http://other");
    expect(await asked("get nodes")).toEqual({
      url: "http://other/v1/nodes",
      token: undefined,
    });
  });

  it("reads the token from a file or standard input, and removes what is not needed", async () => {
    await run("context set office --server http://office --token-file -", { stdin: "abc\n" });
    expect(await asked("get nodes")).toMatchObject({ token: "Bearer abc" });
    expect((await run("context remove office")).out).toBe("context office removed");
    expect((await run("context")).out).toBe(
      "no contexts yet: mesh context set NAME --server URL\n" +
        "current server: http://127.0.0.1:7373",
    );
  });

  it.each([
    ["context use ofice", "there is no context ofice\nhelp: did you mean office?"],
    ["get jobs --context lab", "there is no context lab\nhelp: mesh context set lab --server URL"],
    ["context set lab", "context lab needs a server URL\nhelp: add --server URL"],
    ["context set lab --server lab", '"lab" is not a valid server URL'],
  ])("mesh %s: exit code 2, and nothing is changed", async (argv, text) => {
    await run("context set office --server http://office");
    const file = join(home.path, ".config/mesh/contexts.json");
    const before = readFileSync(file, "utf8");
    const ran = await run(argv);
    expect(ran.exitCode).toBe(2);
    expect(ran.err).toContain(text);
    expect(readFileSync(file, "utf8")).toBe(before);
  });

  it("reads a token file and the contexts file in UTF-16, and refuses Latin-1", async () => {
    const [token, file] = [join(home.path, "token"), join(home.path, ".config/mesh/contexts.json")];
    writeFileSync(token, "\ufeffabc\r\n", "utf16le");
    await run(`context set office --server http://office --token-file ${token}`);
    writeFileSync(file, `\ufeff${readFileSync(file, "utf8")}`, "utf16le");
    expect(await asked("get jobs")).toMatchObject({ token: "Bearer abc" });
    writeFileSync(file, '{"current": "Büro"}', "latin1");
    expect(await asked("get jobs")).toContain(`${file} is not text`);
  });

  it("a damaged file is named, and left as it is", async () => {
    await run("context set office --server http://office");
    const file = join(home.path, ".config/mesh/contexts.json");
    writeFileSync(file, "{");
    const ran = await run("get jobs");
    expect(ran.err).toContain(`${file} is not a valid contexts file`);
    expect(readFileSync(file, "utf8")).toBe("{");
  });
});
