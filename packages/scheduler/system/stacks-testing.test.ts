// The tools of users' own tests: fast-check, and the fake timers of node:test and Sinon.
import { execFile } from "node:child_process";
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import ts from "typescript";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Consumer, installPacked } from "./packed.ts";

const PURE = ["cron", "jobs", "concurrency", "declaration"];
const FORMATS = ["import", "require"];

let consumer: Consumer;
const at = (...path: readonly string[]) => join(consumer.folder, ...path);
const fixture = (file: string) => new URL(`stacks/${file}`, import.meta.url);

beforeAll(async () => {
  const tools = ["fast-check", "fast-check-3", "fast-check-4", "sinon"];
  consumer = await installPacked(tools, ["declaration"]);
  cpSync(fixture("mock-timers.mjs"), at("mock-timers.mjs"));
}, 600_000);
afterAll(() => consumer?.remove());

/** A folder in which the pure packages find the fast-check of `source`. */
function projectWith(name: string, source: string): string {
  for (const pure of PURE) {
    const path = `node_modules/@mesh/${pure}`;
    cpSync(at(path), at(name, path), { recursive: true });
  }
  symlinkSync(source, at(name, "node_modules/fast-check"), "junction");
  cpSync(fixture("arbitraries.mjs"), at(name, "arbitraries.mjs"));
  return at(name);
}

describe.each([
  { name: "3.10", source: () => at("node_modules/fast-check-3") },
  { name: "4", source: () => at("node_modules/fast-check-4") },
  { name: "5 or later", source: () => at("node_modules/fast-check") },
])("with fast-check $name", ({ name, source }) => {
  let cwd: string;
  beforeAll(() => {
    cwd = projectWith(`fast-check ${name}`, source());
  });

  it.each(FORMATS)("every arbitrary generates valid values after %s", async (how) => {
    const { stdout } = await promisify(execFile)(process.execPath, ["arbitraries.mjs", how], {
      cwd,
    });
    const { version } = JSON.parse(readFileSync(join(source(), "package.json"), "utf8"));
    expect(JSON.parse(stdout)).toEqual({ version, values: 600 });
  });
});

it("the arbitraries' declarations compile against fast-check 5 or later", () => {
  const code = `import * as fc from "fast-check";
    ${PURE.map((name) => `import * as ${name} from "@mesh/${name}/testing";`).join("\n")}
    const all = [cron.cronText(), jobs.jobNames(), concurrency.cronTexts(), declaration.labels()];
    export const texts: fc.Arbitrary<string>[] = all;
    // @ts-expect-error
    export const numbers: fc.Arbitrary<number>[] = all;`;
  const files = [at("types.mts"), at("types.cts")];
  for (const file of files) writeFileSync(file, code);
  const options = { strict: true, module: ts.ModuleKind.NodeNext, types: [] };
  const program = ts.createProgram(files, { ...options, skipDefaultLibCheck: true });
  const errors = ts.getPreEmitDiagnostics(program);
  expect(ts.formatDiagnostics(errors, ts.createCompilerHost(options))).toBe("");
});

describe.each(["node:test", "sinon"])("under the fake timers of %s", (tool) => {
  it.each(FORMATS.flatMap((how) => ["after", "before"].map((order) => [order, how])))(
    "installed %s the package's %s, Jobs run and the scheduler stops",
    async (order, how) => {
      const output = await consumer.node(["mock-timers.mjs", tool, String(how), String(order)]);
      const results = Object.entries(JSON.parse(output));
      expect(results.filter(([, status]) => status !== "succeeded")).toEqual([]);
      expect(results).toHaveLength(order === "after" ? 7 : 5);
    },
  );
});
