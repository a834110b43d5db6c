import { foldWord, nearestName } from "@mesh/input";
import type { Run } from "@mesh/scheduler/engine";
import type { Fleet } from "../fleet.ts";
import { type Refusal, refusal } from "./api-error.ts";

interface Place {
  readonly table: string;
  readonly column: string;
  /** Which rows count; all if empty. */
  readonly and: string;
  readonly isInNamespace: boolean;
}

/** Where the names of each kind are. */
const PLACES = {
  Job: { table: "jobs", column: "id", and: "", isInNamespace: true },
  CronJob: { table: "schedules", column: "name", and: "deleted_at is null", isInNamespace: true },
  secret: { table: "secrets", column: "name", and: "", isInNamespace: true },
  module: { table: "modules", column: "name", and: "", isInNamespace: false },
  node: { table: "nodes", column: "name", and: "", isInNamespace: false },
  namespace: { table: "namespaces", column: "name", and: "", isInNamespace: false },
} as const satisfies Readonly<Record<string, Place>>;

type Kind = keyof typeof PLACES;

interface Where {
  /** Only for what is in a namespace. */
  readonly namespace?: string | undefined;
  /** Needed within a transaction. */
  readonly run?: Run | undefined;
}

/** The refusal of a name that is not there. Its help is what may be meant. */
export async function notFound(
  fleet: Fleet,
  kind: Kind,
  name: string,
  { what = kind, ...where }: Where & { readonly what?: string } = {},
): Promise<Refusal> {
  const { namespace } = where;
  const message = `there is no ${what} ${namespace === undefined ? "" : `${namespace}/`}${name}`;
  const other = await otherNamespace(fleet, kind, name, where);
  const near = other === undefined ? await nearName(fleet, kind, name, where) : undefined;
  if (near !== undefined) return refusal(404, "not-found", message, `did you mean ${near}?`);
  const help = other && `it is in the namespace ${other}: use --namespace ${other}`;
  return refusal(404, "not-found", message, help);
}

/** How many names are looked at in each direction, however many there are. */
const LOOKED_AT = 200;

/**
 * The name that is most likely meant. It is next to the given one in the order of names, begins
 * with the same two letters, or contains the given one: no others are looked at. There may be too
 * many Jobs to look into each name.
 */
export async function nearName(
  { database }: Fleet,
  kind: Kind,
  name: string,
  { namespace = "", run = database.run }: Where = {},
): Promise<string | undefined> {
  const { table, column, and, isInNamespace }: Place = PLACES[kind];
  const look = async (compare: ">=" | "<" | "like", from: string): Promise<readonly string[]> => {
    const compared = compare === "like" ? `replace(${column}, '-', '')` : column;
    const conditions = [`${compared} ${compare} $1`, ...(and === "" ? [] : [and])];
    if (isInNamespace) conditions.push("namespace = $2");
    const text = `select distinct ${column} as found from ${database.table(table)}
      where ${conditions.join(" and ")}
      order by ${column} ${compare === "<" ? "desc" : "asc"} limit ${LOOKED_AT}`;
    const rows = await run(text, isInNamespace ? [from, namespace] : [from]);
    // The id of a Job may have a part after the name.
    return rows.map(({ found }) => (found as string).replace(/\..*$/, ""));
  };
  const begin = name.slice(0, 2);
  const part = foldWord(name).replace(/[^a-z0-9]/g, "");
  const found = [
    ...(await look(">=", begin)),
    ...(await look("<", name)),
    ...(await look(">=", name)),
    ...(kind === "Job" || part === "" ? [] : await look("like", `%${part}%`)),
  ];
  const others = found.filter((one) => one !== name);
  return nearestName(name, others, { partial: true });
}

/** Another namespace that has the name. */
async function otherNamespace(
  { database }: Fleet,
  kind: Kind,
  name: string,
  { namespace, run = database.run }: Where,
): Promise<string | undefined> {
  const { table, column, and }: Place = PLACES[kind];
  if (namespace === undefined) return undefined;
  const text = `select n.name as found
    from (select name from ${database.table("namespaces")} order by name limit ${LOOKED_AT}) n
    where n.name <> $1 and exists (select 1 from ${database.table(table)} t
      where t.namespace = n.name and t.${column} = $2${and === "" ? "" : ` and t.${and}`})
    order by n.name limit 1`;
  const [row] = await run(text, [namespace, name]);
  return row?.found as string | undefined;
}
