import { describe, expect, it } from "vitest";
import { parseManifest, safeParseManifest } from "../src/index.ts";
import { parseManifestYaml } from "../src/yaml.ts";
import { DIGEST } from "./manifests.ts";
import { accepts } from "./schema-check.ts";

const image = `ghcr.io/acme/report@sha256:${DIGEST}`;
const job = (fields: object = {}) => ({ name: "report", image, ...fields });
const cronJob = (fields: object = {}) => ({
  name: "report",
  schedule: "0 3 * * *",
  jobTemplate: { image, ...fields },
});

it.each([undefined, 0, 1])("a backoff with the backoffLimit %s is no warning", (backoffLimit) => {
  const fields = { backoff: { kind: "Exponential", delaySeconds: 5 }, backoffLimit };
  for (const manifest of [job(fields), cronJob(fields)]) {
    expect(safeParseManifest(manifest)).toMatchObject({ ok: true, warnings: [] });
  }
});

describe.each([
  ["job.json", job()],
  ["cronjob.json", cronJob()],
  ["module.json", { module: "web", version: 1, resources: [] }],
])("$$schema with %s", (file, manifest) => {
  const written = { $schema: `./${file}`, ...manifest };

  it("is accepted, and is no part of the manifest", () => {
    expect(parseManifest(written)).toEqual(parseManifest(manifest));
    expect(parseManifestYaml(JSON.stringify(written))).toEqual({
      manifest: parseManifest(manifest),
      diagnostics: [],
    });
    expect([file, "manifest.json"].map((name) => accepts(name)(written))).toEqual([true, true]);
  });

  it("is refused unless it is a string", () => {
    expect(() => parseManifest({ ...manifest, $schema: 1 })).toThrow("$schema");
    expect(accepts(file)({ ...manifest, $schema: 1 })).toBe(false);
  });
});

it.each([
  ["memory: 512", "write 512Mi: without a suffix, it is bytes"],
  ["memory: 1Gi, limits: {memory: 2048}", "write 2048Mi: without a suffix, it is bytes"],
  ["memory: 0.5", "write 0.5Gi: without a suffix, it is bytes"],
])("the number in %s, which has no unit, gets the help %s", (field, help) => {
  const text = `name: report\nimage: ${image}\nresources: {${field}}\n`;
  // The type of these diagnostics has a range, so this compiles without `?.`.
  const found = parseManifestYaml(text).diagnostics.map((one) => [one.range.start.line, one.help]);
  expect(found).toEqual([[3, help]]);
});
