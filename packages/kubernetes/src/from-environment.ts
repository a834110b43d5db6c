import type { JobTemplate } from "@mesh/declaration";
import { expandVariables } from "./expansion.ts";
import type { FieldReader } from "./field-reader.ts";
import { secretOf } from "./from-storage.ts";
import type { Reporter } from "./reporter.ts";

type Secret = NonNullable<JobTemplate["secrets"]>[number];

/** The data of a ConfigMap that is in the same file and namespace as the imported object. */
export type FindConfigMap = (name: string) => ReadonlyMap<string, string> | undefined;

interface Variables {
  readonly environment: Readonly<Record<string, string>>;
  readonly secrets: readonly Secret[];
}

/** The variables whose values are known, and those from secrets. */
export function variablesOf(
  reporter: Reporter,
  container: FieldReader,
  find: FindConfigMap,
): Variables {
  const values = new Map(container.maps("envFrom").flatMap((one) => readAll(reporter, one, find)));
  const secrets = new Map<string, Secret>();
  for (const variable of container.maps("env")) {
    const name = variable.text("name") ?? "";
    const literal = variable.text("value") ?? "";
    const source = variable.map("valueFrom");
    warnOfSecretsIn(reporter, variable.path, [literal], [...secrets.values()]);
    secrets.delete(name);
    const value = source.isEmpty()
      ? expandVariables(literal, Object.fromEntries(values))
      : readKey(source.map("configMapKeyRef"), find);
    if (value !== undefined) {
      values.set(name, value);
      continue;
    }
    values.delete(name);
    const reference = source.map("secretKeyRef");
    const secret = reference.text("name");
    source.skip("fieldRef", "resourceFieldRef", "fileKeyRef");
    if (secret !== undefined) {
      const key = reference.text("key") ?? "value";
      reference.skipIf("optional", false);
      if (!isAllowed(reporter, container, name)) continue;
      secrets.set(name, { ...secretOf(secret, key), env: name });
      reporter.warn("kubernetes.secret", variable.path, {
        message: `the variable ${name} needs the secret ${secret} here too`,
        help: `before the Job starts: mesh secret set ${secret} ${key}`,
      });
    } else if (!EXPORTED.test(name)) {
      reporter.warn("kubernetes.environment", variable.path, {
        message: `the variable ${name} is not set here: it took its value from the cluster`,
        help: "write its value under environment",
      });
    }
  }
  const allowed = [...values].filter(([name]) => isAllowed(reporter, container, name));
  return { environment: Object.fromEntries(allowed), secrets: [...secrets.values()] };
}

/** Warns of each `$(NAME)` that Kubernetes replaces with a secret, whose value is unknown here. */
export function warnOfSecretsIn(
  reporter: Reporter,
  path: FieldReader["path"],
  texts: readonly string[],
  secrets: readonly Secret[],
): void {
  for (const { env = "" } of secrets) {
    const isUsed = (text: string) =>
      expandVariables(text, { [env]: "" }) !== expandVariables(text, {});
    if (!texts.some(isUsed)) continue;
    reporter.warn("kubernetes.secret", path, {
      message: `$(${env}) is not replaced here, because its value is a secret`,
      help: `write "$${env}" in a command for sh -c, or make the whole value a secret`,
    });
  }
}

/** What the export adds in place of the variables that a Mesh host sets. */
const EXPORTED = /^MESH_(RUN_ID|TASK_ID|NAMESPACE|NAME|SECRETS|MODULE|ATTEMPT)$/;

function isAllowed(reporter: Reporter, container: FieldReader, name: string): boolean {
  if (EXPORTED.test(name)) return false;
  if (/^(?!MESH_)[A-Za-z_]\w*$/.test(name)) return true;
  reporter.warn("kubernetes.environment", container.path, {
    message: `the variable ${name} is not set here: its name is not allowed`,
    help: "use letters, digits and underscores, without the prefix MESH_",
  });
  return false;
}

function readKey(reference: FieldReader, find: FindConfigMap): string | undefined {
  reference.skip("optional");
  const key = reference.text("key") ?? "";
  return find(reference.text("name") ?? "")?.get(key);
}

/** The variables of one `envFrom` source. */
function readAll(
  reporter: Reporter,
  source: FieldReader,
  find: FindConfigMap,
): readonly (readonly [string, string])[] {
  const prefix = source.text("prefix") ?? "";
  const [name = "", secret] = ["configMapRef", "secretRef"].map((field) => {
    const reference = source.map(field);
    reference.skip("optional");
    return reference.text("name");
  });
  const data = secret === undefined ? find(name) : undefined;
  if (data !== undefined) return [...data].map(([key, value]) => [prefix + key, value]);
  const origin = secret === undefined ? `ConfigMap ${name}` : `Secret ${secret}`;
  reporter.warn("kubernetes.environment", source.path, {
    message: `envFrom: the variables of the ${origin} are not set here`,
    help:
      secret === undefined
        ? "add the ConfigMap to the imported file, or write its values under environment"
        : `add {name: ${secret}, key: KEY, env: ${prefix}KEY} to secrets for each of its keys, ` +
          `and run mesh secret set ${secret} KEY`,
  });
  return [];
}
