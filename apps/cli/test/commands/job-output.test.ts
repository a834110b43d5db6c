import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { terminalOf } from "../../src/runtime/terminal.ts";
import { mesh } from "../support/mesh.ts";
import { registerNode, runNextTask, startTestServer, type TestServer } from "../support/server.ts";

const PRINTED = "\u001b[32mPASS\u001b[0m\r\n\n50%\r100%\u009b\u202e\nend";
const SAFE = "␛[32mPASS␛[0m\n\n50%␍100%\ufffd\ufffd\nend\n";

let server: TestServer;
beforeAll(async () => {
  server = await startTestServer({ leaseSeconds: 3600 });
  await registerNode(server.client, "n1");
  await server.mesh(["run", "x", "--name", "tests", "--detach"]);
  await runNextTask(server.client, { node: "n1", exitCode: 0, output: PRINTED });
});
afterAll(() => server.stop());

/** What a command writes to each stream, if only `tty` is a terminal. */
async function written(line: string, tty?: "out" | "err") {
  const texts = { out: "", err: "" };
  const stream = (name: "out" | "err") => ({
    isTTY: name === tty,
    write: (text: string) => (texts[name] += text),
  });
  const terminal = terminalOf(stream("out"), stream("err"), {});
  await mesh(line.split(" "), { terminal, env: { MESH_SERVER: server.url } });
  return texts;
}

describe("a Job's output", () => {
  it("is unchanged in a file but for a last line break, and safe on a terminal", async () => {
    expect((await written("logs tests", "err")).out).toBe(`${PRINTED}\n`);
    expect((await written("logs tests --tail 2")).out).toBe("50%\r100%\u009b\u202e\nend\n");
    expect((await written("logs tests", "out")).out).toBe(SAFE);
    expect((await written("describe job tests")).out).toContain("\u001b[32mPASS");
    expect((await written("describe job tests", "out")).out).toContain("␛[32mPASS");
  });

  it("is exact in JSON, which is safe on a terminal", async () => {
    const { out } = await written("logs tests -o json", "out");
    expect(JSON.parse(out)).toEqual({ output: PRINTED });
    expect(out).toMatch(/^[ -~\n]*$/);
  });

  it.each([
    ["err", `job/on-err created\n${SAFE}`],
    ["out", `job/on-out created\n${PRINTED}\n`],
  ] as const)("follows standard error's own kind, if std%s is a terminal", async (tty, err) => {
    const running = written(`run x --name on-${tty} -o json`, tty);
    await runNextTask(server.client, { node: "n1", exitCode: 0, output: PRINTED });
    expect((await running).err).toBe(err);
  });

  it("has its truncation reported outside of a file and of the JSON's text", async () => {
    await server.mesh(["run", "x", "--name", "long", "--detach"]);
    const of = await runNextTask(server.client, { node: "n1", exitCode: 0 });
    const pieces = [
      { of, number: 0, at: Date.now(), text: "a\n" },
      { of, number: 1, at: Date.now(), text: "z\n", cut: 7 },
    ];
    await server.client.sendOutput({ node: "n1", pieces });
    const err = "warning: 7 characters of output were truncated\n";
    expect(await written("logs long")).toEqual({ out: "a\nz\n", err });
    const { out } = await written("logs long -o json");
    expect(JSON.parse(out)).toEqual({ output: "a\nz\n", isIncomplete: true });
  });
});
