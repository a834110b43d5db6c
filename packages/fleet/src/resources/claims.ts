import { randomUUID } from "node:crypto";
import type { ClaimView, HeartbeatRequest, Lease } from "@mesh/protocol";
import type { Columns, Exec } from "@mesh/scheduler/control-plane";
import * as v from "valibot";
import { notFound } from "../admission/not-found.ts";
import { keyString, type Page, type PageQuery, pager } from "../db/paging.ts";
import { fromRow, selectList } from "../db/rows.ts";
import { refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { demandOf, nameOf } from "../model/job-spec.ts";
import { requireNamespace } from "./namespaces.ts";

// A claim's row is created by placement. Deleting marks it, and it goes when its node confirms that
// the data is gone. Until then no task gets the claim, so a new Job never sees the old data.

interface ClaimKey {
  readonly namespace: string;
  readonly name: string;
}

interface ClaimRecord extends ClaimKey {
  readonly node: string;
  readonly lastUsedAt?: number;
  readonly deletedAt?: number;
  readonly deletionError?: string;
}

const CLAIM: Columns = [
  ["namespace", "namespace", "text"],
  ["name", "claim", "text"],
  ["node", "node", "text"],
  ["lastUsedAt", "used_at", "bigint"],
  ["deletedAt", "deleted_at", "bigint"],
  ["deletionError", "deletion_error", "text"],
];

const BY_KEY = "c.namespace = $1 and c.claim = $2";
const CLAIMS = pager("claims", v.strictTuple([keyString, keyString]));
const DELETIONS_PER_HEARTBEAT = 100;

/** Lists the claims of a namespace or of a node, by namespace and name. */
export async function listClaims(
  fleet: Fleet,
  of: { readonly namespace: string } | { readonly node: string },
  query: PageQuery,
): Promise<Page<ClaimView>> {
  if ("namespace" in of) await requireNamespace(fleet, of.namespace);
  const [column, value] = "node" in of ? ["node", of.node] : ["namespace", of.namespace];
  const views = await readViews(
    fleet,
    `c.${column} = $1 and (c.namespace, c.claim) > ($2, $3) order by c.namespace, c.claim limit $4`,
    [value, ...(CLAIMS.after(query) ?? ["", ""]), query.limit + 1],
  );
  return CLAIMS.page(views, query, ({ namespace, name }) => [namespace, name]);
}

export async function readClaim(fleet: Fleet, { namespace, name }: ClaimKey): Promise<ClaimView> {
  await requireNamespace(fleet, namespace);
  const [view] = await readViews(fleet, BY_KEY, [namespace, name]);
  if (view === undefined) throw await notFound(fleet, "claim", name, { namespace });
  return view;
}

/** Marks a claim for deletion, unless it is marked already. */
export async function deleteClaim(fleet: Fleet, key: ClaimKey): Promise<ClaimView> {
  const { database, scheduler, feed } = fleet;
  const { namespace, name } = key;
  const view = await readClaim(fleet, key);
  const deletedAt = scheduler.now();
  const isMarked = await database.transact(async (exec) => {
    // The row is locked before the check, so `useClaims` either precedes that or sees the mark.
    const marked = await exec(
      `update ${database.table("claims")} set deletion_id = $4, deleted_at = $5
        where namespace = $1 and claim = $2 and node = $3 and deletion_id is null returning node`,
      [namespace, name, view.node, randomUUID(), deletedAt],
    );
    if (marked.length > 0) await requireDeletable(fleet, view, exec);
    return marked.length > 0;
  });
  if (isMarked) feed.emit(claimEvent(key, "claim.deleting", `is being deleted on ${view.node}`));
  // The node may have finished already.
  const [current] = await readViews(fleet, BY_KEY, [namespace, name]);
  return current ?? { ...view, status: "deleting", deletedAt };
}

async function requireDeletable(
  fleet: Fleet,
  { namespace, name }: ClaimKey,
  exec: Exec,
): Promise<void> {
  const job = (await usersOf(fleet, namespace, exec)).get(name);
  if (job !== undefined) {
    const message = `claim ${namespace}/${name} is used by the unfinished Job ${job}`;
    const help = `wait until it has stopped, or cancel it: mesh cancel ${job} -n ${namespace}`;
    throw refusal(409, "claim.in-use", message, help);
  }
}

/** The namespace of some claims, and the node that a task uses them on. */
interface ClaimPlace {
  readonly namespace: string;
  readonly node: string;
}

/**
 * Records that a task gets these claims, and returns those that an earlier task has run with.
 * Undefined if one is deleted, or on another node.
 */
export async function useClaims(
  { database, scheduler }: Fleet,
  { namespace, node }: ClaimPlace,
  names: readonly string[],
): Promise<readonly string[] | undefined> {
  const text = `update ${database.table("claims")} set used_at = $4
    where namespace = $1 and claim = $2 and node = $3 and deletion_id is null returning has_data`;
  const existing: string[] = [];
  for (const name of names) {
    const [row] = await database.exec(text, [namespace, name, node, scheduler.now()]);
    if (row === undefined) return undefined;
    if (row.has_data) existing.push(name);
  }
  return existing;
}

/** Records that a task has run with these claims, so that their folders must exist from now on. */
export async function noteClaimData(
  { database }: Fleet,
  { namespace, node }: ClaimPlace,
  names: readonly string[],
): Promise<void> {
  const text = `update ${database.table("claims")} set has_data = true
    where namespace = $1 and claim = $2 and node = $3 and not has_data`;
  for (const name of names) await database.exec(text, [namespace, name, node]);
}

/** Stores the results in a heartbeat, and returns the deletions that its node still has to do. */
export async function exchangeDeletions(
  { database, feed }: Fleet,
  { node, deletedClaims = [] }: HeartbeatRequest,
): Promise<Pick<Lease, "deleteClaims">> {
  const table = database.table("claims");
  const where = "where node = $1 and deletion_id = $2";
  const returning = "returning namespace, claim as name";
  const remove = `delete from ${table} ${where} ${returning}`;
  const fail = `update ${table} set deletion_error = $3
    ${where} and coalesce(deletion_error, '') <> $3 ${returning}`;
  for (const { id, error } of deletedClaims) {
    const [row] = await (error === undefined
      ? database.exec(remove, [node, id])
      : database.exec(fail, [node, id, error]));
    if (row === undefined) continue;
    const key = { namespace: row.namespace as string, name: row.name as string };
    if (error === undefined) {
      feed.emit(claimEvent(key, "claim.deleted", `is deleted on ${node}`));
      await database.notify("jobs");
    } else feed.emit(claimEvent(key, "claim.problem", `cannot be deleted on ${node}: ${error}`));
  }
  // Those that have failed are last, so that they do not hold up others.
  const pending = await database.exec(
    `select deletion_id as id, namespace, claim from ${table}
      where node = $1 and deletion_id is not null
      order by deletion_error is not null, deleted_at limit ${DELETIONS_PER_HEARTBEAT}`,
    [node],
  );
  return pending.length === 0 ? {} : { deleteClaims: pending as Lease["deleteClaims"] };
}

/** The node of each claim that is being deleted, by `namespace/name`. */
export async function deletingClaims({ database }: Fleet): Promise<ReadonlyMap<string, string>> {
  const text = `select namespace, claim, node from ${database.table("claims")}
    where deletion_id is not null`;
  const rows = await database.exec(text, []);
  return new Map(rows.map((row) => [`${row.namespace}/${row.claim}`, row.node as string]));
}

async function readViews(
  fleet: Fleet,
  condition: string,
  values: readonly unknown[],
): Promise<readonly ClaimView[]> {
  const { database } = fleet;
  const rows = await database.exec(
    `select ${selectList(CLAIM, "c")}, n.volumes_folder, n.is_ready
      from ${database.table("claims")} c left join ${database.table("nodes")} n on n.name = c.node
      where ${condition}`,
    values,
  );
  const users = new Map<unknown, ReadonlyMap<string, string>>();
  for (const namespace of new Set(rows.map((row) => row.namespace as string))) {
    users.set(namespace, await usersOf(fleet, namespace));
  }
  return rows.map((row): ClaimView => {
    const { deletionError, ...record } = fromRow<ClaimRecord>(CLAIM, row);
    const { namespace, name, node } = record;
    const folder = row.volumes_folder;
    const view = { ...record, ...(folder ? { path: `${folder}/${namespace}/${name}` } : {}) };
    if (record.deletedAt === undefined) {
      const usedBy = users.get(namespace)?.get(name);
      return { ...view, ...(usedBy ? { status: "inUse", usedBy } : { status: "unused" }) };
    }
    const problem = row.is_ready ? deletionError : `node ${node} is unreachable`;
    return { ...view, status: "deleting", ...(problem === undefined ? {} : { problem }) };
  });
}

/** For each claim, the name of a Job that uses it and has not ended or not yet stopped. */
async function usersOf(
  { scheduler }: Fleet,
  namespace: string,
  exec?: Exec,
): Promise<ReadonlyMap<string, string>> {
  const jobs = await scheduler.assignments.unfinished(namespace, exec);
  return new Map(
    jobs.flatMap((job) => demandOf(job.work).claims.map((claim) => [claim, nameOf(job)] as const)),
  );
}

function claimEvent({ namespace, name }: ClaimKey, type: string, predicate: string) {
  const message = `Claim ${namespace}/${name} ${predicate}`;
  return { type, subject: { kind: "claim", namespace, name }, message } as const;
}
