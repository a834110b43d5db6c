import { readFileSync } from "node:fs";
import { type Manifest, parseManifest } from "@mesh/declaration";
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

/** The upgrade step for a one-off Job: that release limited it to the default requests. */
function withReleasedLimits(manifest: Manifest): Manifest {
  if (manifest.kind !== "Job") return manifest;
  return { ...manifest, resources: { cpu: "100m", memory: "128Mi", ...manifest.resources } };
}

it.each(RELEASED)("the export of $title applies over the released one", (released) => {
  const { objects } = toKubernetes(
    withReleasedLimits(parseManifest(released.manifest)),
    released.options,
  );
  expect(objects.map(fixedPart)).toEqual(released.objects.map(fixedPart));
});
