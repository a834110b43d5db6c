import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";
import { onTestFinished } from "vitest";

const root = fileURLToPath(new URL("../../../..", import.meta.url));

/** The TypeScript code blocks of a document. */
export function examplesOf(path: string): readonly string[] {
  const text = readFileSync(join(root, path), "utf8");
  return [...text.matchAll(/^```ts\n([\s\S]*?)^```$/gm)].map(([, code]) => code as string);
}

/** The example under each title of a document. */
export function recipesOf(path: string): Readonly<Record<string, string>> {
  const text = readFileSync(join(root, path), "utf8");
  const found = text.matchAll(/^#+ (.+)\n(?:(?!#).*\n)*?```ts\n([\s\S]*?)^```$/gm);
  return Object.fromEntries([...found].map(([, title, code]) => [title, code]));
}

/** A folder that finds the installed packages, removed after the test. */
export function temporaryFolder(): string {
  const results = join(root, "packages/scheduler/.results");
  mkdirSync(results, { recursive: true });
  const folder = mkdtempSync(join(results, "example-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** The compiler's diagnostics for these files, with the types that a user gets. */
export function typeErrors(files: readonly string[]): readonly string[] {
  const folder = join(root, "packages/config");
  const { config } = ts.readConfigFile(join(folder, "tsconfig.app.json"), ts.sys.readFile);
  const { options } = ts.parseJsonConfigFileContent(config, ts.sys, folder);
  const program = ts.createProgram([...files], { ...options, noEmit: true });
  return ts.getPreEmitDiagnostics(program).map(({ messageText, file, start = 0 }) => {
    const line = file === undefined ? 0 : file.getLineAndCharacterOfPosition(start).line + 1;
    return `${file?.fileName}:${line} ${ts.flattenDiagnosticMessageText(messageText, "\n")}`;
  });
}
