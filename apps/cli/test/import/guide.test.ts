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

it("the import guide shows what its command prints, and the second run that succeeds", async () => {
  const [stdin = "", printed = ""] = codeBlocks("import.md", "text");
  const [command = "", trial = ""] = codeBlocks("import.md", "sh");
  const argv = /\| mesh (.+) > /.exec(command)?.[1]?.split(" ") ?? [];
  const { err, exitCode } = await mesh(argv, { stdin });
  expect({ err, exitCode }).toEqual({ err: printed.trimEnd(), exitCode: 3 });
  const second = await mesh([...argv, "--cron", "supercronic"], { stdin });
  const { manifests } = parseManifestsYaml(second.out);
  expect([second.exitCode, manifests]).toMatchObject([
    0,
    [{ name: /trigger (\S+)/.exec(trial)?.[1] }, {}],
  ]);
});

it("the guide to Kubernetes shows the options that a claim needs", async () => {
  const [printed = ""] = codeBlocks("import-containers.md", "text");
  const volumes = [{ name: "v", persistentVolumeClaim: { claimName: "uploads" } }];
  const containers = [{ image: "a:1", volumeMounts: [{ name: "v", mountPath: "/uploads" }] }];
  const job = {
    kind: "Job",
    metadata: { name: "a" },
    spec: { template: { spec: { volumes, containers } } },
  };
  const { err } = await mesh(["import", "kubernetes", "-"], { stdin: JSON.stringify(job) });
  for (const part of printed.split("…")) expect(err).toContain(part.trim());
});

const PAGES = ["containers.md", "storage.md", "restic.md"];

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
