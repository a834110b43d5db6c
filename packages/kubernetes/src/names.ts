import type { Path } from "@mesh/input";
import type { Reporter } from "./reporter.ts";

/** Checks the name of an object that a pod refers to, such as a Secret. */
export function checkSubdomain(reporter: Reporter, path: Path, name: string, what: string): void {
  if (/^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/.test(name)) return;
  reporter.fail("kubernetes.name", path, {
    message: `${what} in Kubernetes cannot have this name`,
    found: JSON.stringify(name),
    help: "use lower-case letters and digits, with hyphens and dots between them",
  });
}

/** Checks that the name of a namespace is a DNS label. */
export function checkNamespace(reporter: Reporter, namespace: string | undefined): void {
  if (namespace === undefined || /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/.test(namespace)) return;
  reporter.fail("kubernetes.name", [], {
    message: "a namespace in Kubernetes cannot have this name",
    found: JSON.stringify(namespace),
    help: "use at most 63 lower-case letters and digits, with hyphens between them",
  });
}
