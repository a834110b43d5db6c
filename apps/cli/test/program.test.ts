import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo, Server } from "node:net";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import packageFile from "../package.json" with { type: "json" };
import { mesh, refusingFetch } from "./support/mesh.ts";

async function listen(server: Server): Promise<string> {
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** An address at which nothing listens any more. */
async function nobody(): Promise<string> {
  const server = createServer();
  const url = await listen(server);
  await new Promise((resolve) => server.close(resolve));
  return url;
}

describe("mesh: usage", () => {
  it("prints its commands when called without one", async () => {
    const ran = await mesh([]);
    expect(ran.exitCode).toBe(0);
    for (const word of ["dev", "cron", "validate", "apply", "get", "describe", "why", "version"]) {
      expect(ran.out).toMatch(new RegExp(`^  ${word}`, "m"));
    }
  });

  it("has help and a version with exit code 0", async () => {
    expect((await mesh(["--help"])).exitCode).toBe(0);
    expect((await mesh(["cron", "next", "--help"])).out).toContain("Examples:");
    expect(await mesh(["--version"])).toMatchObject({ exitCode: 0, out: packageFile.version });
  });

  it("names the zone data in use, since computed times depend on it (C7a)", async () => {
    const { out } = await mesh(["version"]);
    expect(out).toContain("zone data  engine");
    expect(out).toContain("your zone  Europe/Belgrade");
  });

  it.each([
    [["gett", "jobs"], "unknown command 'gett'"],
    [["get"], "missing required argument 'what'"],
    [["get", "jobs", "--colour"], "unknown option '--colour'"],
    [["apply"], "help: mesh apply -f FILE"],
    [["create", "a.yaml", "b.yaml"], "help: mesh create -f a.yaml b.yaml"],
    [["dev", "--port", "65536"], "help: for example --port 7374"],
    [["get", "jobs", "-o", "yaml"], "Allowed choices are text, json."],
    [["delete"], "no resource specified"],
    [["get", "crnjobs"], "did you mean cronjobs?"],
    [["get", "jobs", "--server", "localhost"], '"localhost" is not a valid server URL'],
    [["get", "jobs", "--namespace", ""], '"" is not a valid namespace name'],
    [["get", "jobs", "--namespace", "../x"], '"../x" is not a valid namespace name'],
    [["get", "jobs", "--token", "top\nsecret"], "the token must be printable ASCII"],
    [["get", "jobs", "--token", "top\u2713secret"], "the token must be printable ASCII"],
  ])("mesh %j: bad usage has exit code 2 and reports what is wrong", async (argv, text) => {
    const ran = await mesh(argv);
    expect(ran.exitCode).toBe(2);
    expect(ran.err).toContain(text);
    expect(ran.out).toBe("");
  });

  it("a server that cannot be reached: one clear line, one that helps, exit code 1", async () => {
    const url = await nobody();
    const ran = await mesh(["get", "jobs", "--server", url]);
    expect(ran.exitCode).toBe(1);
    expect(ran.out).toBe("");
    expect(ran.err.split("\n")).toEqual([
      `error: connection refused at ${url}`,
      "help: start a server with `mesh dev`, " + "or select one with --server URL or MESH_SERVER",
    ]);
  });

  it("a server that needs a token: reports whether one was given, and which setting to change", async () => {
    const server = createServer((_, response) => {
      response.writeHead(401).end('{"error":{"code":"auth.token","message":"no"}}');
    });
    const url = await listen(server);
    const help = "help: pass an operator token with --token or MESH_TOKEN";
    const without = await mesh(["get", "jobs", "--server", url]);
    const unknown = await mesh(["get", "jobs", "--server", url, "--token", "old"]);
    server.close();
    expect(without.err).toBe(`error: the server needs a token, and none was given\n${help}`);
    expect(unknown.err).toBe(`error: the server rejected the token\n${help}`);
  });

  it("takes the server from MESH_SERVER, and what is typed wins", async () => {
    const given = { env: { MESH_SERVER: "http://one.test" }, fetch: refusingFetch };
    expect((await mesh(["get", "nodes"], given)).err).toContain("at http://one.test\n");
    const typed = await mesh(["get", "nodes", "--server", "http://two.test"], given);
    expect(typed.err).toContain("at http://two.test\n");
  });

  it("prints a failure as data with -o json", async () => {
    const ran = await mesh(["get", "jobs", "-o", "json", "--server", await nobody()]);
    expect(JSON.parse(ran.err).error).toMatchObject({ code: "link.refused" });
  });
});

describe("docs/reference/cli.md", () => {
  it("lists every command, and no other", async () => {
    const page = join(import.meta.dirname, "../../../docs/reference/cli.md");
    const table = /^## Commands\n(.*?)^## /ms.exec(readFileSync(page, "utf8"))?.[1] ?? "";
    const listed = new Set(table.match(/(?<=`)[a-z]+/g));
    const { out } = await mesh([]);
    const commands = out.slice(out.indexOf("Local commands:")).matchAll(/^ {2}([a-z]+)/gm);
    const known = [...commands].map(([, name]) => name).filter((name) => name !== "help");
    expect([...listed].sort()).toEqual(known.sort());
  });
});
