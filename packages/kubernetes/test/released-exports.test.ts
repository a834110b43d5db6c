import { readFileSync } from "node:fs";
import { parseManifest } from "@mesh/declaration";
import { expect, it } from "vitest";
import { type KubernetesObject, type KubernetesOptions, toKubernetes } from "../src/index.ts";
import { at } from "./manifests.ts";

interface ReleasedExport {
  readonly title: string;
  readonly manifest: unknown;
  readonly options: KubernetesOptions;
  readonly objects: readonly KubernetesObject[];
}

// Written by the code of 531be66c. Clusters have these objects, so the file is never regenerated.
const RELEASED = readFileSync(new URL("cases/exports-531be66c.jsonl", import.meta.url), "utf8")
  .trimEnd()
  .split("\n")
  .map((line): ReleasedExport => JSON.parse(line));

/** What must stay the same for an apply to succeed and to start no Job again. */
function fixedPart({ kind, metadata, spec }: KubernetesObject): object {
  return { kind, name: metadata.name, fixed: kind === "Job" ? spec : at(spec, "selector") };
}

it.each(RELEASED)("the export of $title applies over the released one", (released) => {
  const { objects } = toKubernetes(parseManifest(released.manifest), released.options);
  expect(objects.map(fixedPart)).toEqual(released.objects.map(fixedPart));
});
