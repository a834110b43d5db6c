import { foldWord, nearestName } from "@mesh/input";
import type { Exec, NameSearch } from "@mesh/scheduler/control-plane";
import { type Refusal, refusal } from "../errors/api-error.ts";
import type { Fleet } from "../model/fleet.ts";
import { refusalForStep } from "./declared-containers.ts";

const TABLES = {
  secret: "secrets",
  claim: "claims",
  module: "modules",
  node: "nodes",
  namespace: "namespaces",
} as const;

type Kind = "Job" | "CronJob" | keyof typeof TABLES;

interface Where {
  /** Only for namespaced kinds. */
  readonly namespace?: string | undefined;
  /** Needed within a transaction; only for kinds in the fleet's own tables. */
  readonly exec?: Exec | undefined;
}

/** A 404 response for a name, whose help suggests a similar name or another namespace. */
export async function notFound(
  fleet: Fleet,
  kind: Kind,
  name: string,
  { what = kind, ...where }: Where & { readonly what?: string } = {},
): Promise<Refusal> {
  const { namespace } = where;
  const message = `there is no ${what} ${namespace === undefined ? "" : `${namespace}/`}${name}`;
  const other = await otherNamespace(fleet, kind, name, where);
  const ofStep = kind === "CronJob" && !other ? await refusalForStep(fleet, name) : undefined;
  if (ofStep !== undefined) return ofStep;
  const near = other === undefined ? await nearName(fleet, kind, name, where) : undefined;
  if (near !== undefined) return refusal(404, "not-found", message, `did you mean ${near}?`);
  const help = other && `it is in the namespace ${other}: use --namespace ${other}`;
  return refusal(404, "not-found", message, help);
}

/** How many names each search reads at most. */
const SEARCH_LIMIT = 200;

/**
 * Returns the name that was most likely meant. Candidates sort next to the given name, share its
 * first two letters, or contain it. Jobs skip the last search, because there may be too many.
 */
export async function nearName(
  fleet: Fleet,
  kind: Kind,
  name: string,
  { namespace = "", exec }: Where = {},
): Promise<string | undefined> {
  const search = (match: NameSearch["match"], text: string) =>
    searchNames(fleet, kind, { namespace, match, name: text, limit: SEARCH_LIMIT }, exec);
  const part = foldWord(name).replace(/[^a-z0-9]/g, "");
  const found = [
    ...(await search("from", name.slice(0, 2))),
    ...(await search("before", name)),
    ...(await search("from", name)),
    ...(part === "" ? [] : await search("like", `%${part}%`)),
  ];
  // The id of a Job may have a suffix after the name.
  const others = found.map((one) => one.replace(/\..*$/, "")).filter((one) => one !== name);
  return nearestName(name, others, { partial: true });
}

const CONDITIONS = {
  from: "name >= $1",
  before: "name < $1",
  like: "replace(name, '-', '') like $1",
};

async function searchNames(
  { scheduler, database }: Fleet,
  kind: Kind,
  search: NameSearch,
  exec: Exec = database.exec,
): Promise<readonly string[]> {
  const { namespace, match, name, limit } = search;
  if (kind === "Job") return match === "like" ? [] : scheduler.jobs.searchIds({ ...search, match });
  if (kind === "CronJob") return scheduler.schedules.searchNames(search);
  const isNamespaced = kind === "secret" || kind === "claim";
  const text = `select distinct name from ${namesOf(database, kind)}
    where ${CONDITIONS[match]} ${isNamespaced ? "and namespace = $2" : ""}
    order by name ${match === "before" ? "desc" : "asc"} limit ${limit}`;
  const rows = await exec(text, isNamespaced ? [name, namespace] : [name]);
  return rows.map((row) => row.name as string);
}

/** The rows of a kind, with their names in the column `name`. */
function namesOf(database: Fleet["database"], kind: keyof typeof TABLES): string {
  const table = database.table(TABLES[kind]);
  return kind === "claim" ? `(select namespace, claim as name from ${table}) c` : table;
}

/** Another namespace that has the name. */
async function otherNamespace(
  { scheduler, database }: Fleet,
  kind: Kind,
  name: string,
  { namespace, exec = database.exec }: Where,
): Promise<string | undefined> {
  if (namespace === undefined) return undefined;
  const selectOthers = `select name from ${database.table("namespaces")}
    where name <> $1 order by name limit ${SEARCH_LIMIT}`;
  if (kind !== "Job" && kind !== "CronJob") {
    const text = `select min(namespace) as namespace from ${namesOf(database, kind)}
      where namespace in (${selectOthers}) and name = $2`;
    const [row] = await exec(text, [namespace, name]);
    return (row?.namespace as string | null) ?? undefined;
  }
  const others = (await exec(selectOthers, [namespace])).map((row) => row.name as string);
  if (kind === "CronJob")
    return (await scheduler.schedules.namespacesWith(name, others)).toSorted()[0];
  const jobs = await scheduler.jobs.load(others.map((other) => ({ namespace: other, id: name })));
  return jobs.map((job) => job.namespace).sort()[0];
}
