// PostgreSQL lets every role execute a new function, so the migration revokes that for the
// functions that applications call. A restore without privileges brings the default back.

import { listWriters, PUBLIC_CALLS } from "./routines.ts";
import type { Repair } from "./script.ts";

/** Revokes the default again. As at their creation, the roles that write Jobs keep the calls. */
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
 * The functions that have the default, and that this session may change. The default is the first
 * entry of their privileges, whereas a grant to `public` after the revoke follows the owner's.
 */
function listUnrevoked(schema: string): string {
  const calls = PUBLIC_CALLS.map((signature) => `to_regprocedure('${schema}.${signature}')`);
  return `select oid::regprocedure from pg_proc
        where oid in (${calls.join(", ")})
          and (select grantee from aclexplode(coalesce(proacl, acldefault('f', proowner)))
            limit 1) = 0
          and pg_has_role(proowner, 'usage') and current_setting('transaction_read_only') = 'off'`;
}
