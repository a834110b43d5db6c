import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import ts from "typescript";

/**
 * Stryker's options for a package: only the `properties`, named as in `test/NAME.prop.test.ts`,
 * run against the mutants of `mutate`.
 * @type {(subject: { mutate: readonly string[], properties: readonly string[] }) => object}
 */
export function mutationOptions({ mutate, properties }) {
  return {
    mutate,
    testRunner: "vitest",
    plugins: ["@stryker-mutator/vitest-runner"],
    vitest: {
      configFile: fileURLToPath(new URL("./vitest.mutation.config.ts", import.meta.url)),
      related: false,
    },
    coverageAnalysis: "perTest",
    concurrency: 1,
    timeoutMS: 20_000,
    // The score counts equivalent mutants and those of wording as survivors.
    thresholds: { high: 95, low: 90, break: 85 },
    reporters: ["clear-text", "progress-append-only", "json"],
    clearTextReporter: { logTests: false, reportTests: false },
    // Other tests stay out of Stryker's copy. With `testFiles`, it would activate the mutant of a
    // constant only after the module has loaded.
    ignorePatterns: [
      "dist",
      "reports",
      "bench",
      "test/*.test.ts",
      ...properties.map((name) => `!test/${name}.prop.test.ts`),
    ],
  };
}

/**
 * The line ranges of some top-level declarations, for a file whose other code has another subject.
 * @type {(path: string, names: readonly string[]) => readonly string[]}
 */
export function declarationsIn(path, names) {
  const file = ts.createSourceFile(path, readFileSync(path, "utf8"), ts.ScriptTarget.Latest);
  const lineOf = (position) => file.getLineAndCharacterOfPosition(position).line + 1;
  return names.map((name) => {
    // Overloads precede their implementation.
    const found = file.statements.findLast(
      (statement) => (statement.declarationList?.declarations[0] ?? statement).name?.text === name,
    );
    if (found === undefined) throw new Error(`${path} does not declare ${name}`);
    return `${path}:${lineOf(found.getStart(file))}-${lineOf(found.end)}`;
  });
}
