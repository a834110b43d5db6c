import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Surroundings } from "../../src/runtime/surroundings.ts";
import { mesh } from "../support/mesh.ts";
import { eventually, registerNode, startTestServer, type TestServer } from "../support/server.ts";

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ leaseSeconds: 3600 });
  await registerNode(server.client, "n1");
});
afterAll(() => server.stop());

const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;

/** The secrets with which a new Job is sent to its node, by the names of their files. */
async function given(job: string, secrets: string): Promise<Readonly<Record<string, string>>> {
  const text = `name: ${job}\nimage: ${image}\nsecrets: ${secrets}\n`;
  expect(await server.mesh(["apply", "-f", "-"], text)).toMatchObject({ exitCode: 0 });
  const { work } = await eventually(async () =>
    (await server.client.poll({ node: "n1" })).tasks.find(({ jobName }) => jobName === job),
  );
  return Object.fromEntries((work.secrets ?? []).map(({ name, value }) => [name, value]));
}

const keysOf = async (secret: string): Promise<readonly string[]> =>
  (await server.client.secrets("default")).flatMap(({ name, key }) =>
    name === secret ? [key] : [],
  );

describe("mesh secret set", () => {
  it("takes values from a pipe, a file and the line, and a Job gets several of them (S6)", async () => {
    writeFileSync(join(server.folder, "pgpass"), "db:5432:*:anna:hush\n");
    const set = ["secret", "set", "db", "user=anna", "password", "--from-file", "pgpass"];
    const ran = await server.mesh(set, "hush\n");
    expect(ran).toMatchObject({ exitCode: 0, out: "secret/db set: password, pgpass, user" });
    const several =
      "[{name: db, key: password, file: db-password}, {name: db, key: pgpass, file: pgpass}]";
    // The line break that ends what was piped is no part of it; a file is taken to the byte.
    expect(await given("several", several)).toEqual({
      "db-password": "hush",
      pgpass: "db:5432:*:anna:hush\n",
    });
  });

  it.each(["utf8", "utf16le"] as const)("drops the mark and CRs of %s", async (encoding) => {
    const bytes = Buffer.from("\ufeffhush\r\nBüro \ufffd\r\n", encoding);
    writeFileSync(join(server.folder, "saved"), bytes);
    const set = [
      "secret",
      "set",
      encoding,
      "piped",
      "--from-file",
      "saved",
      "--server",
      server.url,
    ];
    await mesh(set, { workingDirectory: server.folder, readStdin: async () => bytes });
    const both = ["piped", "saved"].map((key) => ({ name: encoding, key, file: key }));
    expect(await given(encoding, JSON.stringify(both))).toEqual({
      piped: "hush\nBüro \ufffd",
      saved: "hush\nBüro \ufffd\n",
    });
  });

  it("refuses piped bytes that are not text, and repeats none of them", async () => {
    const set = ["secret", "set", "bytes", "--server", server.url];
    const ran = await mesh(set, { readStdin: async () => Buffer.from("hushé", "latin1") });
    expect(ran).toMatchObject({ exitCode: 2, out: "" });
    expect(ran.err).toMatch(/<stdin> is not text.*base64 FILE/s);
    expect(ran.err).not.toContain("hush");
    expect(await keysOf("bytes")).toEqual([]);
  });

  it("asks a person for what is not given, for the key value if none is named", async () => {
    const asked: string[] = [];
    const ask: Surroundings["ask"] = async (question, { isHidden } = {}) => {
      asked.push(`${question}${isHidden ? "hidden" : ""}`);
      return `typed ${asked.length}`;
    };
    const at = ["--server", server.url];
    expect(await mesh(["secret", "set", "api", ...at], { ask })).toMatchObject({
      out: "secret/api set: value",
    });
    await mesh(["secret", "set", "two", "a", "b=-", ...at], { ask });
    expect(asked).toEqual(["value: hidden", "value of a: hidden", "value of b: hidden"]);
    const both = "[{name: api}, {name: two, key: b}]";
    expect(await given("typed", both)).toEqual({ api: "typed 1", two: "typed 3" });
  });

  it("keeps the keys that are not given, unless they are to go", async () => {
    await server.mesh(["secret", "set", "kept", "a=1", "b=2"]);
    await server.mesh(["secret", "set", "kept", "b=3", "c=4"]);
    expect(await keysOf("kept")).toEqual(["a", "b", "c"]);
    expect(await given("changed", "[{name: kept, key: b}]")).toEqual({ kept: "3" });
    await server.client.cancelJob("default", "changed");
    await server.mesh(["secret", "set", "kept", "c=5", "--replace"]);
    expect(await keysOf("kept")).toEqual(["c"]);
  });

  it.each([
    ["an empty pipe", ["password"], "", "the secret has no value; nothing was stored"],
    ["a second value from one pipe", ["a", "b"], "hush", "only one value can come from"],
    ["a pair without a key", ["--from-literal", "hush"], "", "--from-literal needs KEY="],
    ["a key that is given twice", ["a=hush", "a=hush"], "", "the key a is given twice"],
    ["a long value", ["a"], "hush".repeat(20_000), "the value of a is longer than 64 KiB"],
    ["a file that is no text", ["--from-file", "v=binary"], "", "binary is not text"],
  ])("refuses %s, and repeats no value", async (_, words, stdin, message) => {
    writeFileSync(join(server.folder, "binary"), Buffer.from([0xff, 0xfe, 0x00]));
    const ran = await server.mesh(["secret", "set", "refused", ...words], stdin);
    expect(ran.exitCode).toBe(2);
    expect(ran.err).toContain(message);
    expect(ran.err).not.toContain("hush");
    expect(await keysOf("refused")).toEqual([]);
  });
});

it("mesh secret list and delete show names and keys, never a value (S6)", async () => {
  await server.mesh(["secret", "set", "old", "a=hush", "b=hush"]);
  const { out } = await server.mesh(["secret", "list"]);
  expect(out).toMatch(/^old +a +/m);
  expect(out).not.toContain("hush");
  expect((await server.mesh(["secret", "delete", "old", "a"])).out).toBe("secret/old deleted: a");
  expect(await keysOf("old")).toEqual(["b"]);
  expect((await server.mesh(["secret", "delete", "old", "a"])).err).toContain("old with key a");
  expect((await server.mesh(["secret", "delete", "old"])).out).toBe("secret/old deleted");
  expect(await keysOf("old")).toEqual([]);
});

it("a secret that is missing is reported with the command that sets it, in every view", async () => {
  const secrets = "[{name: gone, key: user}, {name: gone, key: password, file: password}]";
  const text = `name: lacking\nimage: ${image}\nsecrets: ${secrets}\n`;
  await server.mesh(["apply", "-f", "-"], text);
  await eventually(async () => {
    await server.client.poll({ node: "n1" });
    const { state } = await server.client.job("default", "lacking");
    return state.job.status === "failed" ? state : undefined;
  });
  const help = "set it with mesh secret set gone user password -n default";
  const described = await server.mesh(["describe", "job", "lacking"]);
  expect(described.out).toMatch(new RegExp(`^why .*${help}$`, "m"));
  expect((await server.mesh(["status"])).out).toContain(help);
  const logs = await server.mesh(["logs", "job", "lacking"]);
  expect(logs).toMatchObject({ exitCode: 0, out: "" });
  expect(logs.err).toContain("lacking has no logs because it never started: secret gone");
  expect(logs.err).toContain(help);
});
