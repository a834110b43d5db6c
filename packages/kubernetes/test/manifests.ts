import { type Manifest, parseManifest } from "@mesh/declaration";
import { type KubernetesObject, type KubernetesOptions, toKubernetes } from "../src/index.ts";
import { validate } from "./schemas.ts";

export const DIGEST = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
export const IMAGE = `ghcr.io/acme/kometa@sha256:${DIGEST}`;

export const job = (fields: object = {}): Manifest =>
  parseManifest({ name: "report", image: IMAGE, ...fields });

export const cronJob = (fields: object = {}): Manifest =>
  parseManifest({
    name: "report",
    schedule: "0 9 * * 1-5",
    missed: "Latest",
    jobTemplate: { image: IMAGE },
    ...fields,
  });

export const module = (...resources: readonly object[]): Manifest =>
  parseManifest({ module: "kometa", version: 1, resources });

export const container = (fields: object = {}): object => ({
  type: "container",
  name: "sync",
  image: IMAGE,
  ...fields,
});

/** The one object of a manifest that can be exported. */
export function only(manifest: Manifest, options?: KubernetesOptions): KubernetesObject {
  const { objects, diagnostics } = toKubernetes(manifest, options);
  const [object] = objects;
  if (object === undefined) throw new Error(JSON.stringify(diagnostics));
  return object;
}

/** Codes and pointers of what is not exact; errors are marked. */
export function reported(manifest: Manifest, options?: KubernetesOptions): readonly string[] {
  return toKubernetes(manifest, options).diagnostics.map(
    ({ code, pointer, severity }) => `${severity === "error" ? "error " : ""}${code} ${pointer}`,
  );
}

/** The errors among `reported`. */
export function errorsOf(manifest: Manifest, options?: KubernetesOptions): readonly string[] {
  return reported(manifest, options).filter((one) => one.startsWith("error "));
}

/** The messages and help of all diagnostics. */
export function said(manifest: Manifest, options?: KubernetesOptions): string {
  const { diagnostics } = toKubernetes(manifest, options);
  return diagnostics.map(({ message, help }) => `${message}; ${help}`).join("\n");
}

/** The pod template of the last object, which must satisfy the schemas of Kubernetes. */
export function templateOf(manifest: Manifest, options?: KubernetesOptions): unknown {
  const { objects, diagnostics } = toKubernetes(manifest, options);
  const object = objects.at(-1);
  if (object === undefined) throw new Error(JSON.stringify(diagnostics));
  validate(object);
  return at(at(object, "spec", "jobTemplate") ?? object, "spec", "template");
}

export function podOf(manifest: Manifest, options?: KubernetesOptions): unknown {
  return at(templateOf(manifest, options), "spec");
}

/** The value at a path of an object. */
export function at(object: unknown, ...path: readonly (string | number)[]): unknown {
  return path.reduce<unknown>((holder, key) => (holder as Record<string, unknown>)?.[key], object);
}
