// Keeps passwords out of the comments of an import, and notes those that its manifests have.
import type { Manifest } from "@mesh/declaration";
import { hideSecrets, isSecretVariable } from "@mesh/input";
import type { Entry } from "./entry.ts";
import { machineName } from "./machine-names.ts";
import { plainName } from "./names.ts";

/** A quoted source without these values, and without what else looks like a secret. */
export function hideValues(text: string, values: readonly string[]): string {
  const long = values.filter(({ length }) => length >= 4);
  return hideSecrets(long.reduce((rest, value) => rest.replaceAll(value, "***"), text)).text;
}

/** The entry with no secret in its comments, but with a note about those that its work has. */
export function maskEntrySecrets(entry: Entry): Entry {
  const found = entry.manifests.slice(0, 1).flatMap(secretsOf);
  const values = found.flatMap(({ value }) => value ?? []);
  const original = entry.original.map((text) => hideValues(text, values));
  const secrets = [...new Set(found.map(({ name }) => name))];
  // Notes name variables but never quote their values, so masking could only garble advice.
  const notes = [...entry.notes];
  if (secrets.length > 0) notes.push(`it has ${secretAdvice(secrets, entry)}`);
  return { ...entry, original, notes, secrets };
}

/** Names what was found and says what to do with it, in several lines. */
export function secretAdvice(names: readonly string[], entry?: Entry): string {
  const [first] = entry?.manifests ?? [];
  const placement = first?.kind === "CronJob" ? first.jobTemplate.placement : undefined;
  const secret = machineName(plainName(names[0] ?? ""), placement);
  const env = (names[0] ?? "").toUpperCase().replaceAll("-", "_");
  return [
    `what looks like a secret (${names.join(", ")}): keep it out of the file`,
    `with mesh secret set ${secret}, and secrets: [{name: ${secret}, env: ${env}}]:`,
    "see docs/fleet/storage.md#secrets",
  ].join("\n");
}

function secretsOf(manifest: Manifest): readonly { name: string; value?: string }[] {
  if (manifest.kind === "Module") return [];
  const { command = [], environment = {} } =
    manifest.kind === "CronJob" ? manifest.jobTemplate : manifest;
  const set = Object.entries(environment).filter(([name, value]) => isSecretVariable(name, value));
  return [
    ...set.map(([name, value]) => ({ name, value })),
    ...hideSecrets(command.join(" ")).names.map((name) => ({ name })),
  ];
}
