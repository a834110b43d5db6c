import type { JobTemplate } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { checkSubdomain } from "./names.ts";
import type { Work } from "./pod.ts";
import type { Reporter } from "./reporter.ts";

type WithSecrets = Pick<JobTemplate, "secrets">;

/** The variables that a pod reads from Secrets. */
export function secretVariables({ secrets = [] }: WithSecrets): Work["environment"] {
  return secrets.flatMap(({ name, key = "value", env }) =>
    env === undefined ? [] : { name: env, valueFrom: { secretKeyRef: { name, key } } },
  );
}

/** Checks the names of the Secrets, and notes that each must exist. */
export function checkSecrets(reporter: Reporter, path: Path, { secrets = [] }: WithSecrets): void {
  secrets.forEach(({ name, key = "value" }, index) => {
    const place = [...path, "secrets", index];
    checkSubdomain(reporter, [...place, "name"], name, "a Secret");
    const keys = secrets.flatMap((one) => (one.name === name ? (one.key ?? "value") : []));
    const files = [...new Set(keys)].map((one) => `--from-file=${one}=<file>`);
    reporter.warn("kubernetes.secret", place, {
      message: `a Secret ${name} with the key ${key} must exist in the namespace`,
      help: `kubectl create secret generic ${name} ${files.join(" ")}`,
    });
  });
}
