import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { examplesOf, temporaryFolder, typeErrors } from "../support/examples.ts";

const examples = [
  ...examplesOf("packages/scheduler/README.md"),
  ...examplesOf("docs/library/observability.md"),
  ...examplesOf("docs/library/production.md"),
];
/** What needs PostgreSQL runs in the system tests. */
const alone = examples.filter((code) => !code.includes("@mesh/scheduler/postgres"));

describe("the examples of the README and the manual", () => {
  it("compile unchanged", () => {
    const folder = temporaryFolder();
    const files = examples.map((code, i) => {
      const file = join(folder, `example-${i}.ts`);
      writeFileSync(file, code);
      return file;
    });
    expect(typeErrors(files)).toEqual([]);
  }, 120_000);

  it.each(alone.map((code, i) => [i + 1, code] as const))("example %i runs", async (i, code) => {
    const folder = temporaryFolder();
    const file = join(folder, `example-${i}.ts`);
    writeFileSync(file, code);
    await import(/* @vite-ignore */ file);
  });

  it("include some that need no PostgreSQL", () => expect(alone).not.toEqual([]));
});
