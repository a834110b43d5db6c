import { LOSS_NOTICE } from "@mesh/protocol";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { terminalOf } from "../../src/runtime/terminal.ts";
import { mesh } from "../support/mesh.ts";
import {
  eventually,
  registerNode,
  runNextTask,
  startTestServer,
  type TestServer,
} from "../support/server.ts";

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
  const { exitCode } = await mesh(line.split(" "), { terminal, env: { MESH_SERVER: server.url } });
  return { ...texts, exitCode };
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

  it("has its secrets in mesh run and with --show-secrets, and nowhere else", async () => {
    await server.client.setSecret("default", "db", { value: "plum-kettle-77" });
    const manifest = { name: "dump", image: "x", secrets: [{ name: "db" }] };
    const running = server.mesh(["run", "-f", "-"], JSON.stringify(manifest));
    await runNextTask(server.client, { node: "n1", exitCode: 0, output: "+ plum-kettle-77\npl" });
    expect((await running).out).toBe("+ plum-kettle-77\npl");
    expect((await written("logs dump --show-secrets")).out).toBe("+ plum-kettle-77\npl\n");
    for (const line of ["logs dump", "logs dump -f", "logs dump --tail 2"]) {
      expect(await written(line)).toEqual({ out: "+ [redacted]\npl\n", err: "", exitCode: 0 });
    }
    expect((await written("describe job dump")).out).toContain("+ [redacted]");
  });

  let count = 0;
  /** Runs a Job that succeeds after printing these pieces. Returns its name, and what `run` did. */
  async function printing(...printed: readonly { text: string; cut?: number; number?: number }[]) {
    count += 1;
    const name = `prints-${count}`;
    const running = written(`run x --name ${name}`);
    const { taskId: of } = await eventually(
      async () => (await server.client.poll({ node: "n1" })).tasks[0],
    );
    const pieces = printed.map((piece, number) => ({ of, number, at: Date.now(), ...piece }));
    await server.client.sendOutput({ node: "n1", pieces });
    await runNextTask(server.client, { node: "n1", exitCode: 0 });
    return { name, ran: await running };
  }

  it.each([
    ["is cut", { text: "z\n", cut: 7 }, "7 characters of output were truncated"],
    ["lacks a piece", { text: "z\n", number: 5 }, "some characters of output were truncated"],
    ["was lost on its node", { text: `${LOSS_NOTICE}the disk was full\n` }, "volume claim"],
    ["is not text", { text: "PGDMP\ufffd\n" }, "base64"],
  ])("that %s fails a command that writes it to a file", async (_, piece, cause) => {
    const { name, ran } = await printing({ text: "a\n" }, piece);
    const failure = { out: `a\n${piece.text}`, err: expect.stringContaining(cause) };
    expect(ran).toEqual({ ...failure, exitCode: 125 });
    expect(await written(`logs ${name}`)).toEqual({ ...failure, exitCode: 1 });
    expect((await written(`logs ${name}`, "out")).exitCode).toBe(0);
    const { out, exitCode } = await written(`logs ${name} -o json`);
    expect([JSON.parse(out), exitCode]).toEqual([{ output: failure.out, isIncomplete: true }, 1]);
  });

  it("is complete for --tail if the cut is before those lines", async () => {
    const { name } = await printing({ text: "a\n" }, { text: "x\ny\nz\n", cut: 7 });
    expect(await written(`logs ${name} --tail 2`)).toMatchObject({ out: "y\nz\n", exitCode: 0 });
    expect((await written(`logs ${name} --tail 4`)).exitCode).toBe(1);
  });
});

it("a file gets all events, and a terminal the newest 100", async () => {
  for (let i = 0; i < 101; i += 1) await server.client.createNamespace(`n${i}`);
  const rows = async (tty?: "out") => JSON.parse((await written("get events -o json", tty)).out);
  await expect.poll(async () => (await rows()).length).toBeGreaterThan(100);
  expect(await rows("out")).toHaveLength(100);
});
