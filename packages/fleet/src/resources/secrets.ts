import type { Diagnostic } from "@mesh/declaration";
import type { SecretView } from "@mesh/protocol";
import type { Columns, Exec } from "@mesh/scheduler/control-plane";
import * as v from "valibot";
import { notFound } from "../admission/not-found.ts";
import { keyString, type Page, type PageQuery, pager } from "../db/paging.ts";
import { refusal } from "../errors/api-error.ts";
import type { NewEvent } from "../events/feed.ts";
import type { Fleet } from "../model/fleet.ts";
import { DEFAULT_KEY, type SecretReferences } from "../model/secret-references.ts";
import { keepFormerValue } from "./former-secrets.ts";
import { requireNamespace } from "./namespaces.ts";
import { usersOfSecret } from "./secret-users.ts";

/** A value of a secret, named as the file under which the process finds it. */
interface SecretValue {
  readonly name: string;
  readonly value: string;
}

/** The values of a Job's secrets, by how its process gets them. */
interface SecretValues {
  readonly files: readonly SecretValue[];
  readonly variables: Readonly<Record<string, string>>;
}

/** What a Job lacks, and the command that sets it. */
interface MissingSecret {
  readonly missing: string;
  readonly help: string;
}

/** How many of a secret's users a refusal names. */
const NAMED_USERS = 10;
const SECRET: Columns = [
  ["namespace", "namespace", "text"],
  ["name", "name", "text"],
];

/**
 * Loads secrets. Returns a function from a Job's references to their values, or what is missing.
 */
export async function readSecrets(
  { database }: Fleet,
  secrets: readonly { readonly namespace: string; readonly name: string }[],
): Promise<(namespace: string, references: SecretReferences) => SecretValues | MissingSecret> {
  const items = [...new Map(secrets.map((one) => [`${one.namespace}/${one.name}`, one])).values()];
  const text = `select s.namespace, s.name, s.key, s.value from ${database.rows(SECRET)} i
    join ${database.table("secrets")} s on s.namespace = i."namespace" and s.name = i."name"`;
  const rows = items.length === 0 ? [] : await database.exec(text, [{ columns: SECRET, items }]);
  const known = new Map(
    rows.map(({ namespace, name, key, value }) => [`${namespace}/${name}/${key}`, value as string]),
  );
  return (namespace, references) => {
    const files: SecretValue[] = [];
    const variables: Record<string, string> = {};
    const missing = new Map<string, string[]>();
    for (const {
      name,
      key = DEFAULT_KEY,
      env,
      file = env === undefined ? name : undefined,
    } of references) {
      const value = known.get(`${namespace}/${name}/${key}`);
      if (value === undefined) {
        missing.set(name, [...new Set([...(missing.get(name) ?? []), key])]);
        continue;
      }
      if (file !== undefined) files.push({ name: file, value });
      if (env !== undefined) variables[env] = asVariable(value);
    }
    return missing.size === 0 ? { files, variables } : describeMissing(namespace, [...missing]);
  };
}

/**
 * A value without the line break that an editor or `echo` puts after it. A text of several lines
 * keeps it, because OpenSSH refuses a key without one, and a shell's `read` drops the last line.
 */
export function asVariable(value: string): string {
  return value.trimEnd().includes("\n") ? value : value.replace(/\r?\n$/, "");
}

function describeMissing(
  namespace: string,
  secrets: readonly (readonly [string, readonly string[]])[],
): MissingSecret {
  const texts = secrets.map(([name, keys]) => `secret ${name} with key ${keys.join(", ")}`);
  const isOne = secrets.length === 1;
  const commands = secrets.map(([name, keys]) => `mesh secret set ${name} ${keys.join(" ")}`);
  return {
    missing: `${texts.join(" and ")} ${isOne ? "does" : "do"} not exist in namespace ${namespace}`,
    help: commands.map((command) => `${command} -n ${namespace}`).join(" and "),
  };
}

/** A warning for each missing secret. The Job is accepted, but cannot start without it. */
export async function missingSecrets(
  fleet: Fleet,
  namespace: string,
  references: SecretReferences = [],
  pointer = "",
  consumer: "Job" | "step" = "Job",
): Promise<readonly Diagnostic[]> {
  if (references.length === 0) return [];
  const names = references.map(({ name }) => ({ namespace, name }));
  const secretsOf = await readSecrets(fleet, names);
  return references.flatMap((reference, index) => {
    const found = secretsOf(namespace, [reference]);
    if (!("missing" in found)) return [];
    const diagnostic: Diagnostic = {
      code: "secret.missing",
      severity: "warning",
      message: found.missing,
      pointer: `${pointer}/secrets/${index}`,
      help: `before the ${consumer} starts: ${found.help}`,
    };
    return [diagnostic];
  });
}

/** Sets keys of a secret atomically. Other keys are deleted unless `keepOthers` is set. */
export async function writeSecret(
  fleet: Fleet,
  namespace: string,
  given: {
    readonly name: string;
    readonly values: Readonly<Record<string, string>>;
    readonly keepOthers: boolean;
  },
): Promise<void> {
  await requireNamespace(fleet, namespace);
  const { database, scheduler } = fleet;
  const { name, values, keepOthers } = given;
  const secrets = database.table("secrets");
  const others = keepOthers ? [] : await keysOf(fleet, namespace, name);
  const removed = others.filter((key) => !Object.hasOwn(values, key));
  await requireUnused(fleet, namespace, { name, keys: removed });
  await database.transact(async (exec) => {
    await deleteKeys(fleet, exec, namespace, { name, keys: removed });
    for (const [key, value] of Object.entries(values)) {
      await keepFormerValue(fleet, exec, { namespace, name, key }, value);
      await exec(
        `insert into ${secrets} (namespace, name, key, value, updated_at)
          values ($1, $2, $3, $4, $5)
          on conflict (namespace, name, key)
          do update set value = excluded.value, updated_at = excluded.updated_at`,
        [namespace, name, key, value, scheduler.now()],
      );
    }
  });
  // Nodes keep the secrets of their steps, so their polls must return.
  await database.notify("changes");
  const keys = Object.keys(values).sort().join(", ");
  fleet.feed.emit(secretEvent({ namespace, name }, "secret.set", `is set, with keys: ${keys}`));
}

/** Deletes a secret, or only these keys of it. Deletes nothing if one is missing or in use. */
export async function deleteSecret(
  fleet: Fleet,
  namespace: string,
  { name, keys: given }: { readonly name: string; readonly keys?: readonly string[] | undefined },
): Promise<void> {
  await requireNamespace(fleet, namespace);
  const stored = await keysOf(fleet, namespace, name);
  const keys = given ?? stored;
  if (keys.length === 0) throw await notFound(fleet, "secret", name, { namespace });
  const missing = keys.find((key) => !stored.includes(key));
  if (missing !== undefined) {
    const message = `there is no secret ${namespace}/${name} with key ${missing}`;
    throw refusal(404, "not-found", message, "mesh secret list names all keys");
  }
  await requireUnused(fleet, namespace, { name, keys });
  await fleet.database.transact((exec) => deleteKeys(fleet, exec, namespace, { name, keys }));
  await fleet.database.notify("changes");
  for (const predicate of given?.map((key) => `no longer has the key ${key}`) ?? ["is deleted"]) {
    fleet.feed.emit(secretEvent({ namespace, name }, "secret.deleted", predicate));
  }
}

interface SecretKeys {
  readonly name: string;
  readonly keys: readonly string[];
}

async function keysOf(
  { database }: Fleet,
  namespace: string,
  name: string,
): Promise<readonly string[]> {
  const text = `select key from ${database.table("secrets")}
    where namespace = $1 and name = $2 order by key`;
  return (await database.exec(text, [namespace, name])).map(({ key }) => key as string);
}

/**
 * Refuses the removal of keys that something needs. The check takes no lock: a Job may be created
 * before its secret, so one that arrives during the removal is like one that arrives after it.
 */
async function requireUnused(fleet: Fleet, namespace: string, secret: SecretKeys): Promise<void> {
  const { name, keys } = secret;
  const users = keys.length === 0 ? [] : await usersOfSecret(fleet, namespace, secret);
  if (users.length === 0) return;
  const more = users.length > NAMED_USERS ? ` and ${users.length - NAMED_USERS} more` : "";
  const message =
    `cannot delete ${keys.join(", ")} of secret ${namespace}/${name}: ` +
    `in use by ${users.slice(0, NAMED_USERS).join(", ")}${more}`;
  const help =
    "first take the secret out of each CronJob and module, and let each Job end or cancel it; " +
    `to change a value instead: mesh secret set ${name} KEY -n ${namespace}`;
  throw refusal(409, "secret.in-use", message, help);
}

async function deleteKeys(
  fleet: Fleet,
  exec: Exec,
  namespace: string,
  { name, keys }: SecretKeys,
): Promise<void> {
  const text = `delete from ${fleet.database.table("secrets")}
    where namespace = $1 and name = $2 and key = $3`;
  for (const key of keys) {
    await keepFormerValue(fleet, exec, { namespace, name, key });
    await exec(text, [namespace, name, key]);
  }
}

function secretEvent(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  type: string,
  predicate: string,
): NewEvent {
  const message = `Secret ${namespace}/${name} ${predicate}`;
  return { type, subject: { kind: "secret", namespace, name }, message };
}

const SECRETS = pager("secrets", v.tuple([keyString, keyString]));

/** Names and keys only: a value leaves the server for the nodes that run work with it. */
export async function listSecrets(
  fleet: Fleet,
  namespace: string,
  query: PageQuery,
): Promise<Page<SecretView>> {
  await requireNamespace(fleet, namespace);
  const rows = await fleet.database.exec(
    `select name, key, updated_at as "updatedAt" from ${fleet.database.table("secrets")}
      where namespace = $1 and (name, key) > ($2, $3) order by name, key limit $4`,
    [namespace, ...(SECRETS.after(query) ?? ["", ""]), query.limit + 1],
  );
  const secrets = rows as unknown as readonly SecretView[];
  return SECRETS.page(secrets, query, ({ name, key }) => [name, key]);
}
