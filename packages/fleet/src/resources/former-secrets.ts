import type { Columns, Exec } from "@mesh/scheduler/control-plane";
import type { Fleet } from "../model/fleet.ts";
import { DEFAULT_KEY, type SecretReferences } from "../model/secret-references.ts";

// Output is stored as it was printed, and masked when it is read. So a value that is replaced or
// deleted is kept until the output of every run that may have had it is gone.

/** Covers the time between two prunes, and servers whose clocks differ. */
const MARGIN_MS = 86_400_000;

const REFERENCE: Columns = [
  ["name", "name", "text"],
  ["key", "key", "text"],
];

/** Keeps a key's stored value, unless it equals the next one. Call it before the change. */
export async function keepFormerValue(
  { database, scheduler }: Fleet,
  exec: Exec,
  { namespace, name, key }: Readonly<Record<"namespace" | "name" | "key", string>>,
  next?: string,
): Promise<void> {
  // The update locks the row, so that a concurrent change keeps the value that this one sets.
  const read = `update ${database.table("secrets")} set updated_at = updated_at
    where namespace = $1 and name = $2 and key = $3 returning value`;
  const [row] = await exec(read, [namespace, name, key]);
  if (row === undefined || row.value === next) return;
  const insert = `insert into ${database.table("former_secrets")}
    (namespace, name, key, value, replaced_at, used_at) values ($1, $2, $3, $4, $5, $5)`;
  await exec(insert, [namespace, name, key, row.value, scheduler.now()]);
}

/** The values that a namespace's secrets, or `only` these, have had `since` an instant. */
export async function readValues(
  { database }: Fleet,
  namespace: string,
  { only, since = 0 }: { readonly only?: SecretReferences; readonly since?: number } = {},
): Promise<readonly string[]> {
  if (only?.length === 0) return [];
  const items = only?.map(({ name, key = DEFAULT_KEY }) => ({ name, key }));
  const isNamed = `(s.name, s.key) in
    (select i."name", i."key" from ${database.rows(REFERENCE)} i)`;
  const [rows, where, after] =
    items === undefined
      ? [[], "s.namespace = $1", "$2"]
      : [[{ columns: REFERENCE, items }], `${isNamed} and s.namespace = $2`, "$3"];
  const text = `select value from (
      select namespace, name, key, value, null as replaced_at from ${database.table("secrets")}
      union all
      select namespace, name, key, value, replaced_at from ${database.table("former_secrets")}) s
    where ${where} and (s.replaced_at is null or s.replaced_at >= ${after})`;
  const found = await database.exec(text, [...rows, namespace, since - MARGIN_MS]);
  return found.map(({ value }) => value as string);
}

/** Deletes the former values that no run can still print, and that no stored output can contain. */
export async function pruneFormerValues(fleet: Fleet): Promise<void> {
  const { database, scheduler } = fleet;
  const table = database.table("former_secrets");
  if ((await database.exec(`select id from ${table} limit 1`, [])).length === 0) return;
  const now = scheduler.now();
  const markUsed = `update ${table} set used_at = $1 where replaced_at >= $2`;
  await database.exec(markUsed, [now, await oldestOpenWork(fleet)]);
  const oldest = `select min(at) as at from ${database.table("output_sizes")} where size > 0`;
  const [output] = await database.exec(oldest, []);
  const before = Math.min(now, Number(output?.at ?? now)) - MARGIN_MS;
  await database.exec(`delete from ${table} where used_at < $1`, [before]);
}

/** The earliest instant whose values a node may still use, in an active run or while it is away. */
async function oldestOpenWork(fleet: Fleet): Promise<number> {
  const { database, scheduler } = fleet;
  const active = `select min(at) as at from ${database.table("container_runs")} where not is_ended`;
  const [step] = await database.exec(active, []);
  let oldest = Number(step?.at ?? scheduler.now());
  const nodes = `select name, seen_at, hold from ${database.table("nodes")}`;
  for (const node of await database.exec(nodes, [])) {
    // A held node keeps the values that it has.
    oldest = Math.min(oldest, node.hold === null ? Number(node.seen_at) : 0);
    for (const job of await scheduler.assignments.list(node.name as string)) {
      oldest = Math.min(oldest, job.createdAt);
    }
  }
  return oldest;
}
