import type { JobScan } from "../manage.ts";

/** The `from` clauses in which the databases differ. */
export interface ManageSources {
  /** Rows of `namespace`, `work`, `status` and `count`. */
  readonly counts: string;
  /** Jobs `j` that meet the `where` clause: at least the first `count`, with their ties. */
  jobs(query: JobScan, conditions: string, count: string): string;
}

const BY_STATUS = "mesh_jobs indexed by mesh_jobs_by_status";

const first = (condition: string): string =>
  `(select rowid from ${BY_STATUS} where ${condition} order by status, work, namespace limit 1)`;

/** Each combination of status, handler and namespace, found by seeking from one to the next. */
const KINDS = `(with recursive k as (
    select status, work, namespace from mesh_jobs where rowid = ${first("true")}
    union all
    select n.status, n.work, n.namespace
    from k join mesh_jobs n on n.rowid = coalesce(
      ${first("status = k.status and work = k.work and namespace > k.namespace")},
      ${first("status = k.status and work > k.work")},
      ${first("status > k.status")}))
  select * from k) kind`;

/** SQLite counts index entries quickly, while its row triggers would slow down every write. */
export const SQLITE_SOURCES: ManageSources = {
  // The limit keeps SQLite from inlining the subquery, which would count everything twice.
  counts: `(select status, work, namespace,
      (select count(*) from ${BY_STATUS}
        where status = kind.status and work = kind.work and namespace = kind.namespace) as count
    from ${KINDS}
    limit -1)`,

  jobs({ groupKey, status, work, namespace, hint, order }, conditions, count) {
    if (groupKey !== undefined) return `mesh_jobs j indexed by mesh_jobs_by_group ${conditions}`;
    if ((status ?? work ?? namespace) === undefined)
      return `mesh_jobs j indexed by mesh_jobs_newest ${conditions}`;
    const byKind = `${KINDS}
      cross join mesh_jobs j indexed by mesh_jobs_by_status using (status, work, namespace)`;
    // The conditions of a search already bound it.
    if (hint !== undefined) return `${byKind} ${conditions}`;
    // Ordered by an indexed column alone, SQLite leaves each kind once it has enough rows.
    const last = `(select created_at from ${byKind} ${conditions}
      order by created_at ${order} limit 1 offset ${count} - 1)`;
    const bound = order === "asc" ? `<= coalesce(${last}, 9e18)` : `>= coalesce(${last}, -9e18)`;
    // Of two bounds on one side, SQLite seeks by the first.
    return `${byKind} where created_at ${bound} and ${conditions.slice("where ".length)}`;
  },
};
