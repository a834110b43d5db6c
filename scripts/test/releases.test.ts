// Programs written for each release compile and run against the built packages.
// MESH_TEST_CHECKOUT names another built checkout, to verify new programs on their own release.
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import ts from "typescript";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { root } from "../child-process.mjs";

const fixtures = join(root, "scripts/fixtures/releases");
const checkout = resolve(process.env.MESH_TEST_CHECKOUT ?? root);
const formats = ["module", "commonjs"];
const programs = readdirSync(fixtures, { withFileTypes: true })
  .filter((entry) => entry.isDirectory())
  .flatMap(({ name }) => readdirSync(join(fixtures, name)).map((file) => `${name}/${file}`));

let project: string;
let compiler: ts.Program;

beforeAll(() => {
  project = mkdtempSync(join(tmpdir(), "mesh-releases-"));
  symlinkSync(join(checkout, "node_modules"), join(project, "node_modules"));
  for (const type of formats) {
    cpSync(fixtures, join(project, type), { recursive: true });
    writeFileSync(join(project, type, "package.json"), JSON.stringify({ type }));
  }
  const files = formats.flatMap((type) => programs.map((path) => join(project, type, path)));
  compiler = ts.createProgram(files, {
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ES2022,
    lib: ["lib.es2023.d.ts"],
    types: ["node"],
    typeRoots: [join(project, "node_modules/@types")],
    strict: true,
    declaration: true,
    exactOptionalPropertyTypes: true,
    experimentalDecorators: true,
  });
}, 120_000);

afterAll(() => rmSync(project, { recursive: true }));

function node(args: string[], cwd: string) {
  // One of the programs handles SIGTERM.
  const options = { cwd, encoding: "utf8", timeout: 60_000, killSignal: "SIGKILL" } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
  expect(status, stdout + stderr).toBe(0);
}

describe.each(formats)("in a project of type %s", { timeout: 120_000 }, (type) => {
  it.each(programs)("%s compiles and runs", (path) => {
    const file = join(project, type, path);
    const source = compiler.getSourceFile(file);
    const errors = ts.getPreEmitDiagnostics(compiler, source);
    expect.soft(ts.formatDiagnostics(errors, ts.createCompilerHost({}))).toBe("");
    compiler.emit(source);
    node([file.replace(/\.ts$/, ".js")], join(project, type));
  });
});

it("@mesh/scheduler/engine has no export beyond those of e67ec33", () => {
  const released = readFileSync(join(fixtures, "e67ec33/exports.ts"), "utf8");
  const file = compiler
    .getSourceFiles()
    .find(({ fileName }) => fileName.endsWith("scheduler/dist/engine.d.ts"));
  const checker = compiler.getTypeChecker();
  const engine = checker.getSymbolAtLocation(file as ts.Node) as ts.Symbol;
  const names = checker.getExportsOfModule(engine).map(({ name }) => name);
  expect(new Set(names)).toEqual(new Set(released.match(/(?<=scheduler_engine\.)\w+/g)));
});
