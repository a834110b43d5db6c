import { checkLabelName } from "../admission/manifests.ts";
import { nearName } from "../admission/not-found.ts";
import { keyString, type Page, type PageQuery, pager } from "../db/paging.ts";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";

const NAMESPACES = pager("namespaces", keyString);

/** Creates a namespace on request. One that exists stays as it is, without an event. */
export async function createNamespace(fleet: Fleet, name: string): Promise<void> {
  if (!(await ensureNamespace(fleet, name))) return;
  fleet.feed.emit({
    type: "namespace.created",
    subject: { kind: "namespace", name },
    message: `Namespace ${name} is created`,
  });
}

export async function readNamespaces(fleet: Fleet, query: PageQuery): Promise<Page<string>> {
  const names = await listNamespaces(fleet, query.limit + 1, NAMESPACES.after(query));
  return NAMESPACES.page(names, query, (name) => name);
}

/** Throws unless the namespace exists. Namespaces are never deleted, so a hit is cached. */
export async function requireNamespace(fleet: Fleet, namespace: string): Promise<void> {
  const { database, namespaces } = fleet;
  if (namespaces.has(namespace)) return;
  checkLabelName(namespace, "a namespace");
  const table = database.table("namespaces");
  const found = await database.exec(`select name from ${table} where name = $1`, [namespace]);
  if (found.length === 0) {
    const near = await nearName(fleet, "namespace", namespace);
    const create = `create it first: mesh namespace create ${namespace}`;
    throw refusal(
      404,
      "namespace.unknown",
      `there is no namespace ${namespace}`,
      near === undefined ? create : `did you mean ${near}? If not, ${create}`,
    );
  }
  namespaces.add(namespace);
}

/** Creates the namespace unless it exists. Returns whether it is new. */
export async function ensureNamespace(
  { database, scheduler }: Fleet,
  name: string,
): Promise<boolean> {
  checkLabelName(name, "a namespace");
  const text = `insert into ${database.table("namespaces")} (name, created_at) values ($1, $2)
    on conflict do nothing returning name`;
  return (await database.exec(text, [name, scheduler.now()])).length > 0;
}

export async function listNamespaces(
  { database }: Fleet,
  limit: number,
  after = "",
): Promise<readonly string[]> {
  const namespaces = database.table("namespaces");
  const text = `select name from ${namespaces} where name > $1 order by name limit $2`;
  return (await database.exec(text, [after, limit])).map(({ name }) => name as string);
}
