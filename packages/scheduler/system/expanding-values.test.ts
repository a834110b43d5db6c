// A small value can stand for a huge JSON text. It is refused before it is expanded.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, it } from "vitest";

const program = (value: string) => `
  import { createTestScheduler } from "@mesh/scheduler/testing";
  const shared = (leaf, double = (half) => [half, half]) =>
    Array.from({ length: 30 }).reduce(double, leaf);
  const value = ${value};
  const work = {
    result: () => value,
    step: async ({ step }) => (await step("a", () => value)).length,
    children: ({ children }) => children("a", [{ work: "result", input: value }]),
  };
  const test = createTestScheduler({ now: 0, work, maxInputBytes: 8 * 2 ** 20 });
  const run = async (work) => test.waitFor((await test.enqueue({ work })).id);
  const { id } = await test.enqueue({ work: "result", delaySeconds: 1e6 });
  console.log(JSON.stringify([
    await test.enqueue({ work: "result", input: value }).catch(String),
    await test.send(id, "a", value).catch(String),
    (await run("result")).resultError,
    (await run("step")).message,
    (await run("children")).message,
  ]));`;

it.each([
  "shared([])",
  "shared(new Date(0))",
  "shared(1n, (half) => ({ left: half, right: half }))",
  "shared(1, (half) => ({ toJSON: () => [half, half] }))",
  "new Array(4e6)",
  "new Array(2 ** 32 - 1)",
  "Array(5e6).fill([])",
  "Array(3e6).fill([1n])",
])(
  "%s is refused in each call, with a heap of 256 MB",
  async (value) => {
    const flags = ["--max-old-space-size=256", "--input-type=module", "--eval", program(value)];
    const { stdout } = await promisify(execFile)(process.execPath, flags);
    expect(JSON.parse(stdout)).toEqual(Array(5).fill(expect.stringMatching(/KiB, at most \d+/)));
  },
  120_000,
);
