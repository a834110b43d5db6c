import { type Path, quote } from "@mesh/input";
import type { Findings } from "../model/finding.ts";
import { type ContainerResource, containerKind, type JobTemplate } from "../model/manifest.ts";
import { checkVariableName } from "../values/environment.ts";
import { checkFileName } from "../values/names.ts";

type Secret = NonNullable<JobTemplate["secrets"]>[number];
type Consumer = Pick<JobTemplate, "secrets" | "environment">;

/** The folder in which a Job finds its secrets, as files. */
export const SECRETS_FOLDER = "/run/secrets";

/** Checks the secrets of the Job or module container at `path`. */
export function checkSecrets(findings: Findings, path: Path, consumer: Consumer): void {
  checkNames(findings, [...path, "secrets"], consumer.secrets);
  checkVariables(findings, path, consumer);
}

/**
 * Checks the secrets of a module's container. Only a step (a run-once or scheduled container) can
 * have secrets; a service cannot.
 */
export function checkStepSecrets(
  findings: Findings,
  path: Path,
  container: ContainerResource,
): void {
  checkSecrets(findings, path, container);
  if (!container.secrets?.length || containerKind(container) !== "service") return;
  findings.add([...path, "secrets"], {
    code: "secret.service",
    anchor: "key",
    message: "a service cannot have secrets: only a step with schedule or run-once can",
    help: "remove secrets, or let a run-once step write the value to a volume of the service",
  });
}

export function fileOf({ name, file, env }: Secret): string | undefined {
  return file ?? (env === undefined ? name : undefined);
}

function checkNames(findings: Findings, path: Path, secrets: JobTemplate["secrets"]): void {
  const seen = new Map<string, number>();
  secrets?.forEach((secret, index) => {
    const { name, key } = secret;
    findings.add([...path, index, "name"], checkFileName(name, "a secret's name"));
    if (key !== undefined) findings.add([...path, index, "key"], checkFileName(key, "a key"));
    const file = fileOf(secret);
    if (file === undefined) return;
    if (file !== name) findings.add([...path, index, "file"], checkFileName(file, "a file's name"));
    const first = seen.get(file);
    if (first === undefined) {
      seen.set(file, index);
      return;
    }
    findings.all.push({
      code: "name.duplicate",
      path: [...path, index, "name"],
      message: `two secrets become the same file, ${SECRETS_FOLDER}/${file}`,
      found: quote(name),
      help: `give one of them another file, such as file: ${name}-${key ?? 2}`,
      related: [{ message: "first used here", path: [...path, first, "name"] }],
    });
  });
}

/**
 * Checks that each environment variable from a secret has a valid name, and is not also set by
 * `environment` or by another secret.
 */
function checkVariables(findings: Findings, path: Path, template: Consumer): void {
  const { secrets = [], environment = {} } = template;
  const sources = new Map<string, Path>(
    Object.keys(environment).map((name) => [name, [...path, "environment", name]]),
  );
  secrets.forEach(({ env }, index) => {
    const place = [...path, "secrets", index, "env"];
    if (env === undefined || findings.add(place, checkVariableName(env))) return;
    const first = sources.get(env);
    if (first === undefined) {
      sources.set(env, place);
      return;
    }
    const isPlain = Object.hasOwn(environment, env);
    findings.all.push({
      code: "name.duplicate",
      path: place,
      message: isPlain
        ? `the variable ${env} is set by both environment and a secret`
        : `two secrets become the same variable, ${env}`,
      found: quote(env),
      help: isPlain ? `remove ${env} from environment` : "give one of them another env",
      related: [{ message: "first set here", path: first }],
    });
  });
}
