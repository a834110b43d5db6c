// PostgreSQL lets every role execute a new function, so the migration revokes that for the
// functions that applications call. A restore without privileges brings the default back.

import type { Repair } from "../migrator/script.ts";
import { listWriters, PUBLIC_CALLS } from "./install.ts";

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
