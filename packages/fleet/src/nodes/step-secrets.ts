import { createHash } from "node:crypto";
import type { Diagnostic, HostDeclaration, ModuleManifest } from "@mesh/declaration";
import type { PollAnswer } from "@mesh/protocol";
import type { Columns, Exec } from "@mesh/scheduler/control-plane";
import { readStored } from "../db/json.ts";
import { insertRows } from "../db/rows.ts";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { type SecretReferences, STEP_NAMESPACE } from "../model/secret-references.ts";
import { asVariable, missingSecrets } from "../resources/secrets.ts";

// The secrets of modules' steps. A declaration has their names, and the values travel beside it.

const NAME: Columns = [["name", "name", "text"]];
const MODULE_SECRET: Columns = [["module", "module", "text"], ...NAME, ["key", "key", "text"]];

type Secret = NonNullable<PollAnswer["stepSecrets"]>["secrets"][number];

/** The secrets that the node's declaration names, if any. A held node keeps the values it has. */
export async function stepSecretsOf(
  fleet: Fleet,
  { declaration, hold }: NodeRecord,
): Promise<PollAnswer["stepSecrets"]> {
  if (hold !== undefined) return undefined;
  const named = namedIn(modulesOf(declaration));
  if (named.length === 0) return undefined;
  const secrets = await withValues(fleet, named);
  return { revision: createHash("sha256").update(JSON.stringify(secrets)).digest("hex"), secrets };
}

/** Records which secrets these modules name, because their steps' output outlasts an edit. */
export async function noteNamedSecrets(
  { database }: Fleet,
  exec: Exec,
  modules: HostDeclaration["modules"],
): Promise<void> {
  const items = namedIn(modules);
  if (items.length === 0) return;
  const insert = insertRows(database, database.table("module_secrets"), MODULE_SECRET);
  await exec(`${insert} on conflict do nothing`, [{ columns: MODULE_SECRET, items }]);
}

/** The secrets that a module names on this node, or has named in any earlier declaration. */
export async function secretsEverNamed(
  { database }: Fleet,
  { declaration }: NodeRecord,
  module: string,
): Promise<SecretReferences> {
  const text = `select name, key from ${database.table("module_secrets")} where module = $1`;
  const noted = (await database.exec(text, [module])) as unknown as SecretReferences;
  return [...noted, ...namedIn(modulesOf(declaration)).filter((one) => one.module === module)];
}

const modulesOf = (declaration: string): HostDeclaration["modules"] =>
  readStored<Partial<HostDeclaration>>(declaration, {}).modules ?? [];

function namedIn(
  modules: HostDeclaration["modules"],
): readonly Readonly<Record<"module" | "name" | "key", string>>[] {
  return modules.flatMap(({ module, resources = [] }) =>
    resources
      .flatMap((one) => (one.type === "container" && one.secrets) || [])
      .map(({ name, key }) => ({ module, name, key })),
  );
}

/** A warning for each secret that a step names and that does not exist. */
export async function missingStepSecrets(
  fleet: Fleet,
  { resources }: ModuleManifest,
): Promise<readonly Diagnostic[]> {
  const warnings: Diagnostic[] = [];
  for (const [index, one] of resources.entries()) {
    if (one.type !== "container") continue;
    const pointer = `/resources/${index}`;
    warnings.push(...(await missingSecrets(fleet, STEP_NAMESPACE, one.secrets, pointer, "step")));
  }
  return warnings;
}

/** Each secret once, with its value as a variable if it exists. */
async function withValues({ database }: Fleet, named: readonly Secret[]): Promise<Secret[]> {
  const unique = new Map(named.map(({ name, key }) => [`${name}/${key}`, { name, key }]));
  const text = `select name, key, value, updated_at as "updatedAt" from ${database.table("secrets")}
    where namespace = '${STEP_NAMESPACE}'
      and name in (select i."name" from ${database.rows(NAME)} i)`;
  const items = [...new Set(named.map(({ name }) => name))].map((name) => ({ name }));
  const rows = (await database.exec(text, [{ columns: NAME, items }])) as readonly Secret[];
  return [...unique.values()].map((one) => {
    const row = rows.find(({ name, key }) => name === one.name && key === one.key);
    return row?.value === undefined ? one : { ...row, value: asVariable(row.value) };
  });
}
