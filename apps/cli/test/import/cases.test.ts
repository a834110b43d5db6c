import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";

const workingDirectory = join(import.meta.dirname, "../cases/imports");
const read = (file: string) => readFileSync(join(workingDirectory, file), "utf8");
const rows = read("index.jsonl")
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line));

it.each(rows)("$file: $right", async ({ file, args, exit, mustMatch, mustNotMatch }) => {
  const argv = args.map((word: string) => (word === "{}" ? file : word));
  const { out, err, exitCode } = await mesh(argv, { workingDirectory });
  expect(`${out}\n${err}`).toMatch(new RegExp(mustMatch));
  if (mustNotMatch) expect(`${out}\n${err}`).not.toMatch(new RegExp(mustNotMatch));
  expect(exitCode).toBe(exit);
});

describe("characters that look like spaces", () => {
  it.each([
    ["validate", "name:\u00a0a\nimage: b\n", /U\+00A0.*:1:6/s],
    ["validate", "name: a\nimage: b\ncommand:\n  -\u2003c\n", /U\+2003.*:4:4/s],
    [
      "import kubernetes",
      read("suspend-yes-a.yaml").replace("  sus", "  \u00a0sus"),
      /:7: U\+00A0/,
    ],
  ])("%s names one and its place", async (command, stdin, message) => {
    expect((await mesh([...command.split(" "), "-"], { stdin })).err).toMatch(message);
  });

  it("one inside a string does not hide another error", async () => {
    const stdin = 'name: a\ncommand:\n  - "\u00a0"\n  - |\n    \u00a0b\n';
    expect((await mesh(["validate", "-"], { stdin })).err).toContain("shape.missing");
  });
});
