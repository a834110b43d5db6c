import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";

function codeBlocks(page: string, language: string): readonly string[] {
  const text = readFileSync(join(import.meta.dirname, "../../../../docs/fleet", page), "utf8");
  const blocks = text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "gms"));
  return [...blocks].map(([, code = ""]) => code);
}

it("the import guide shows the whole manifest that its first command prints", async () => {
  const [crontab = ""] = codeBlocks("import.md", "text");
  const [command = ""] = codeBlocks("import.md", "sh");
  const [manifest = ""] = codeBlocks("import.md", "yaml");
  const argv = /\| mesh (.+) > /.exec(command)?.[1]?.split(" ") ?? [];
  const { out, exitCode } = await mesh(argv, { stdin: crontab });
  expect({ out, exitCode }).toEqual({ out: manifest.trimEnd(), exitCode: 0 });
});

const PAGES = ["containers.md", "storage.md", "restic.md", "import.md"];

it.each(PAGES)("each manifest in %s is valid and has requests", (page) => {
  const examples = codeBlocks(page, "yaml").filter((code) => /^name: /m.test(code));
  expect(examples.length).toBeGreaterThan(0);
  for (const example of examples) {
    const { manifests, diagnostics } = parseManifestsYaml(example);
    expect(diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
    expect(manifests).toHaveLength(1);
    expect(example).toMatch(/resources:[\s{]+cpu: .+\s+memory: /);
  }
});
