import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type DevProcess, spawnDev } from "../test/support/dev-process.ts";
import { temporaryFolder } from "../test/support/mesh.ts";

const program = join(import.meta.dirname, "../bin/mesh.js");
const hasTerminal = spawnSync("script", ["--version"]).status === 0;

const temporary = temporaryFolder();
let dev: DevProcess;
let MESH_SERVER = "";
beforeAll(async () => {
  const folder = join(realpathSync(temporary.path), "dev");
  mkdirSync(folder);
  dev = spawnDev(folder, ["--engine", "raw-exec", "--port", "0"]);
  MESH_SERVER = /http:\/\/[^\s/]+/.exec(await dev.line(/^ {2}dashboard /))?.[0] ?? "";
  await dev.line(/hello-1 succeeded/);
});
afterAll(async () => {
  dev.kill("SIGTERM");
  await dev.ended;
  temporary.remove();
});

/** A line of a shell in which `mesh` is the built program, with what it prints and its end. */
function shell(line: string, wrap: (line: string) => readonly string[] = (l) => ["sh", "-c", l]) {
  const mesh = `mesh() { "${process.execPath}" "${program}" "$@"; }`;
  const [command = "", ...argv] = wrap(`${mesh}; ${line}`);
  const env = { PATH: process.env.PATH, MESH_SERVER, SHELL: "/bin/sh" };
  const child = spawn(command, argv, { env, stdio: "pipe", detached: true });
  const output = { out: "", err: "" };
  child.stdout.setEncoding("utf8").on("data", (text: string) => (output.out += text));
  child.stderr.setEncoding("utf8").on("data", (text: string) => (output.err += text));
  const code = new Promise<number | null>((resolve) => child.once("close", resolve));
  return {
    output,
    code,
    type: (keys: string) => child.stdin.write(keys),
    printed: (text: string) => expect.poll(() => output.out, { timeout: 20_000 }).toContain(text),
    /** To the whole group, as a runner or a terminal does it. */
    kill: (signal: NodeJS.Signals) => process.kill(-(child.pid ?? Number.NaN), signal),
  };
}

const statusOf = async (name: string): Promise<string> => {
  const { output, code } = shell(`mesh get jobs | grep "^${name} "`);
  await code;
  return output.out.split(/ +/)[1] ?? "";
};

it("a shell goes on after work that succeeds, and has the exit code of work that fails", async () => {
  const good = shell("mesh run busybox -- echo hello && echo next");
  expect([await good.code, good.output.out]).toEqual([0, "hello\nnext\n"]);
  const bad = shell("mesh run busybox -- sh -c 'echo oh; echo no >&2; exit 42' && echo next");
  expect(await bad.code).toBe(42);
  expect(bad.output.out.split("\n").sort()).toEqual(["", "no", "oh"]);
});

/** In place of the shell, which would end by the same signal. */
const alone = `exec "${process.execPath}" "${program}"`;

it("SIGTERM cancels the work, waits for its last words, and ends with 125", async () => {
  const work = `trap "echo bye; exit 3" TERM; echo on; while :; do sleep 0.1; done`;
  const running = shell(`${alone} run x --name term -- sh -c '${work}'`);
  await running.printed("on\n");
  running.kill("SIGTERM");
  expect(await running.code).toBe(125);
  expect(running.output.out).toContain("bye");
  expect(running.output.err).toContain("error: job/term was cancelled");
  expect(await statusOf("term")).toBe("cancelled");
});

it.skipIf(!hasTerminal)("Ctrl-C at a terminal asks; twice leaves the work running", async () => {
  const terminal = (line: string) => ["script", "-qec", line, "/dev/null"];
  const line = (name: string) => `${alone} run x --name ${name} -- sh -c 'echo on; sleep 60'`;
  const cancelled = shell(line("asked"), terminal);
  await cancelled.printed("on\r\n");
  cancelled.type("\x03");
  await cancelled.printed("(c)ancel it");
  cancelled.type("c\n");
  expect(await cancelled.code).toBe(125);
  expect(await statusOf("asked")).toBe("cancelled");

  const left = shell(line("left"), terminal);
  await left.printed("on\r\n");
  left.type("\x03");
  await left.printed("(c)ancel it");
  // Two signals within 200 ms count as one key press, so this much real time must pass.
  await new Promise((resolve) => setTimeout(resolve, 300));
  left.type("\x03");
  expect(await left.code).toBe(125);
  expect(left.output.out).toContain("follow it again with mesh logs -f job left");
  expect(await statusOf("left")).toBe("running");
});

it.skipIf(!hasTerminal).each([
  ["bracketed", "\x1b[200~one\rtwo\x1b[201~\r", "code=0 left=.\r\none\r\ntwo"],
  ["unmarked", "one\rtwo\r", "code=2 left=."],
])("a pasted secret never reaches the shell: %s", async (name, keys, expected) => {
  const rest = 'echo "code=$? left=$(stty -icanon min 0; cat)."';
  const read = `mesh run x --secret ${name}/key -- sh -c 'cat $MESH_SECRETS/*' 2>/dev/null`;
  const line = `mesh secret set ${name} key; ${rest}; [ ${name} = unmarked ] || ${read}`;
  const prompt = shell(line, (all) => ["script", "-qec", all, "/dev/null"]);
  await prompt.printed("value of key: ");
  prompt.type(keys);
  await prompt.code;
  expect(prompt.output.out).toContain(expected);
});
