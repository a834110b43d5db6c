// Replaces passwords in variables with references to secrets. A wrong guess costs one command: the
// import and `mesh apply` both warn, and a run without its secret fails with that command as help.
import type { JobTemplate, Manifest } from "@mesh/declaration";
import { isSecretVariable } from "@mesh/input";
import { hideValues } from "./clear-secrets.ts";
import type { Entry } from "./entry.ts";

type Variable = readonly [name: string, value: string];

interface Split {
  readonly template: JobTemplate;
  readonly variables: readonly Variable[];
}

/** The start of a script that sets variables for its first command, each to a literal value. */
const ASSIGNMENT = /([A-Za-z_]\w*)=(?:'([^']*)'|"([^"$`\\]*)"|([\w@%+=:,./!#^*?-]+))[ \t]+/gy;

/**
 * The entries with their secret variables under `secrets`, and a warning with the command that sets
 * them. A secret is named after the first manifest with that value, and later ones share it.
 */
export function withSecretVariables(entries: readonly Entry[]): readonly Entry[] {
  const secretNames = new Map<string, string>();
  return entries.map((entry) => {
    const [first] = entry.manifests;
    if (first?.kind !== "CronJob") return entry;
    const settings = splitEnvironment(first.jobTemplate);
    const { template, variables: inline } = splitScript(settings.template);
    const variables = [...settings.variables, ...inline];
    if (variables.length === 0) return entry;
    const added = variables.map(([env, value]) => {
      const name = secretNames.get(`${env}=${value}`) ?? first.name;
      secretNames.set(`${env}=${value}`, name);
      return { name, key: env, env };
    });
    // The manifests of one entry differ only in their names and schedules.
    const jobTemplate = { ...template, secrets: [...(template.secrets ?? []), ...added] };
    const values = variables.map(([, value]) => value);
    return {
      ...entry,
      original: entry.original.map((text) => hideValues(text, values)),
      manifests: entry.manifests.map((manifest) => ({ ...manifest, jobTemplate }) as Manifest),
      warnings: [...(entry.warnings ?? []), ...added.map(warningOf)],
    };
  });
}

function warningOf({ name, key }: { readonly name: string; readonly key: string }): string {
  return (
    `${key} looks like a secret, so its value is left out. Runs fail until you set it:\n` +
    `mesh secret set ${name} ${key}`
  );
}

function splitEnvironment(template: JobTemplate): Split {
  const { environment = {}, ...rest } = template;
  const all = Object.entries(environment);
  const variables = all.filter(([name, value]) => isSecretVariable(name, value));
  const plain = all.filter((one) => !variables.includes(one));
  if (plain.length === 0) return { template: rest, variables };
  return { template: { ...template, environment: Object.fromEntries(plain) }, variables };
}

/**
 * Turns `TOKEN=abc sync` into `TOKEN="$SECRET_TOKEN" sync`. With a name of its own, the value still
 * reaches only that command as `TOKEN`.
 */
function splitScript(template: JobTemplate): Split {
  const { command = [] } = template;
  const [shell = "", flag, script = ""] = command;
  if (!/(?:^|\/)(?:a|ba|da|k|z)?sh$/.test(shell) || flag !== "-c") {
    return { template, variables: [] };
  }
  const used = JSON.stringify(template);
  const variables = new Map<string, string>();
  const rewritten = script.replace(ASSIGNMENT, (all, name: string, single, double, bare) => {
    const [env, value] = [`SECRET_${name}`, (single ?? double ?? bare) as string];
    if (!isSecretVariable(name, value) || used.includes(env) || variables.has(env)) return all;
    variables.set(env, value);
    return `${name}="$${env}" `;
  });
  const words = command.map((word, index) => (index === 2 ? rewritten : word));
  return { template: { ...template, command: words }, variables: [...variables] };
}
