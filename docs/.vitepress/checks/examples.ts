// Compiles examples in one run, then executes each in its own process and empty folder. Imports
// resolve through node_modules, so they reach the built packages and their declarations.
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import ts from "typescript";
import { type Example, root } from "../markdown.ts";

const timeoutMs = 60_000;
/** An example that starts a service never exits: it passes if it survives its last line by 2 s. */
const stopService = "setTimeout(() => process.exit(), 2000).unref();";

export async function exampleProblems(examples: readonly Example[]): Promise<string[]> {
  const parent = join(root, "docs/.vitepress/generated");
  mkdirSync(parent, { recursive: true });
  const folder = mkdtempSync(join(parent, "examples-"));
  try {
    const files = new Map(examples.map((each, i) => [join(folder, `${i}/example.mts`), each]));
    for (const [file, { code }] of files) {
      mkdirSync(dirname(file));
      const isService = /\.(start|listen)\(/.test(code) && !code.includes('"node:test"');
      writeFileSync(file, isService ? `${code}\n${stopService}` : code);
    }
    const problems = compile(files);
    for (const [file, example] of files) problems.push(...(await execute(file, example)));
    return problems;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function compile(files: ReadonlyMap<string, Example>): string[] {
  const program = ts.createProgram([...files.keys()], {
    strict: true,
    noUncheckedIndexedAccess: true,
    skipLibCheck: true,
    target: ts.ScriptTarget.ES2025,
    module: ts.ModuleKind.NodeNext,
    lib: ["lib.es2025.d.ts"],
    types: ["node"],
  });
  const diagnostics = ts.getPreEmitDiagnostics(program);
  for (const file of files.keys()) program.emit(program.getSourceFile(file));
  return diagnostics.map(({ file, start = 0, messageText }) => {
    const message = ts.flattenDiagnosticMessageText(messageText, "\n");
    if (file === undefined) return message;
    const { path, line } = files.get(file.fileName) ?? { path: file.fileName, line: 0 };
    return `${path}:${line + 1 + file.getLineAndCharacterOfPosition(start).line}: ${message}`;
  });
}

async function execute(file: string, { path, line }: Example): Promise<string[]> {
  try {
    await promisify(execFile)(process.execPath, ["example.mjs"], {
      cwd: dirname(file),
      // Examples must not reach a real database through DATABASE_URL or the defaults of `pg`.
      env: { PATH: process.env.PATH, PORT: "0", PGHOST: dirname(file) },
      timeout: timeoutMs,
      killSignal: "SIGKILL",
    });
    return [];
  } catch (error) {
    const { killed, stdout, stderr } = error as { killed: boolean; stdout: string; stderr: string };
    return [`${path}:${line}: the example ${killed ? "timed out" : "failed"}\n${stdout}${stderr}`];
  }
}
