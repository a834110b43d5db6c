// PostgreSQL lets every role execute a new function, so the migration revokes that for the
// functions that applications call. A restore without privileges brings the default back.

import { listWriters, PUBLIC_CALLS } from "./install.ts";

/**
 * A fix for something that an up-to-date schema can lose, such as a revoked privilege after a
 * restore. It locks no table, and a store works without it.
 */
export interface Repair {
  /** An SQL condition: the repair is needed, and this session is allowed to make it. */
  readonly isNeeded: string;
  /** PL/pgSQL that does nothing unless it is needed. */
  readonly statement: string;
}

/**
 * The repair that revokes the default right of `public` to call `mesh.enqueue` and `mesh.send`.
 * Roles that may write Jobs get an explicit grant, as when the functions were created.
 */
export const revokeDefault = (schema: string): Repair => ({
  isNeeded: `exists (${listUnrevoked(schema)})`,
  statement: `declare
      routine text;
      writer text;
    begin
      for routine in ${listUnrevoked(schema)} loop
        execute 'revoke all on function ' || routine || ' from public';
        for writer in ${listWriters(schema)} loop
          execute 'grant execute on function ' || routine || ' to ' || writer;
        end loop;
      end loop;
    end`,
});

/**
 * Builds the query for the functions that `public` can still execute by default, and that this
 * session may change. The default is the first entry of a function's ACL, whereas a deliberate
 * grant to `public` comes after the owner's entry.
 */
function listUnrevoked(schema: string): string {
  const calls = PUBLIC_CALLS.map((signature) => `to_regprocedure('${schema}.${signature}')`);
  return `select oid::regprocedure from pg_proc
        where oid in (${calls.join(", ")})
          and (select grantee from aclexplode(coalesce(proacl, acldefault('f', proowner)))
            limit 1) = 0
          and pg_has_role(proowner, 'usage') and current_setting('transaction_read_only') = 'off'`;
}
