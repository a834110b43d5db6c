import { ensureNamespace, listNamespaces } from "../admission/manifests.ts";
import { keyString, type Page, type PageQuery, pager } from "../db/paging.ts";
import type { Fleet } from "../model/fleet.ts";

const NAMESPACES = pager("namespaces", keyString);

/** Creates a namespace on request. One that exists stays as it is, without an event. */
export async function createNamespace(fleet: Fleet, name: string): Promise<void> {
  if (!(await ensureNamespace(fleet, name))) return;
  fleet.feed.tell({
    type: "namespace.created",
    subject: { kind: "namespace", name },
    message: `Namespace ${name} is created`,
  });
}

export async function readNamespaces(fleet: Fleet, query: PageQuery): Promise<Page<string>> {
  const names = await listNamespaces(fleet, query.limit + 1, NAMESPACES.after(query));
  return NAMESPACES.page(names, query, (name) => name);
}
