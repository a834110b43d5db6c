import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { describe, expect, it } from "vitest";
import * as crontab from "../src/crontab.ts";
import * as cron from "../src/index.ts";

// An `import` would scan the whole compiler for its exports first.
const ts: typeof import("typescript") = createRequire(import.meta.url)("typescript");

const readme = [
  "../README.md",
  "../../../docs/pure/cron.md",
  "../../../docs/pure/cron-dialects.md",
  "../../../docs/pure/cron-time-zones.md",
]
  .map((path) => readFileSync(new URL(path, import.meta.url), "utf8"))
  .join("\n");
const examples = [...readme.matchAll(/```ts\n([\s\S]*?)```/g)].map((match) => match[1] as string);

/** A value as the README writes it: dates without quotes, all else as JSON. */
function written(value: unknown): string {
  if (value instanceof Date) return value.toISOString();
  if (Array.isArray(value)) return `[${value.map(written).join(", ")}]`;
  return JSON.stringify(value) ?? String(value);
}

/** Each statement that a comment follows is run; what it gives must be what the comment says. */
function run(example: string): (readonly [found: string, documented: string])[] {
  const known = { ...cron, ...crontab };
  const names = Object.keys(known).join(", ");
  const body = example
    .replace(/^import .*$/gm, "")
    .replace(
      /^( *)([^\s/].*?|\);) \/\/ (.*)$/gm,
      (line, indent: string, code: string, documented: string) =>
        code.startsWith("const ") ? line : `${indent}${code}//=${documented}`,
    );
  const statements = body.replace(
    /^ *(?!const|try|import)([a-zA-Z][^;]*);\/\/=(.*)$/gm,
    (_, code: string, documented: string) => `note((${code}), ${JSON.stringify(documented)});`,
  );
  const script = ts.transpile(`const { ${names} } = cron;\n${statements}`, {
    target: ts.ScriptTarget.ES2022,
  });
  const noted: [string, string][] = [];
  const note = (value: unknown, documented: string) => noted.push([written(value), documented]);
  new Function("cron", "note", script)(known, note);
  return noted;
}

describe("the README and guide", () => {
  it("has examples", () => {
    expect(examples.length).toBeGreaterThan(4);
  });

  it.each(examples.map((example, index) => [index + 1, example] as const))(
    "example %i gives what its comments say",
    (_, example) => {
      const noted = run(example);
      expect(noted.length).toBeGreaterThan(0);
      for (const [found, documented] of noted) expect(found).toBe(documented);
      const comments = example.match(/^(?! *const ).*\/\/ /gm) ?? [];
      expect(noted).toHaveLength(comments.length);
    },
  );
});
