import { isStoreError } from "../../errors/errors.ts";
import type { Row } from "../database.ts";
import type { StoreWarning } from "../notifications.ts";
import { quoteName } from "../sql/base/builder.ts";
import type { PooledSessions } from "./pooled-sessions.ts";
import { PUBLIC_CALLS } from "./routines/install.ts";
import { relationsOf } from "./schema/schema.ts";

/**
 * The other roles that can reach the Jobs through default privileges. $1 is the schema, $2 its
 * tables and views, and $3 the functions that run with their owner's rights, both as JSON arrays.
 *
 * A role counts if it has a privilege on one of these, that object's owner has a default privilege
 * for it, and it may use the schema. So a role that has only the grants of `grantsSql` does not,
 * and revoking the privileges ends the warning. The grantee 0 is `public`.
 */
const INSPECTION = `
  with objects (kind, owner, acl) as (
    select 'r', relowner, relacl from pg_class
      where oid = any(array(select to_regclass(json_array_elements_text($2))::oid))
        and not relrowsecurity
    union all
    select 'f', proowner, proacl from pg_proc
      where oid = any(array(select to_regprocedure(json_array_elements_text($3))::oid)))
  select string_agg(distinct case granted.grantee when 0 then 'public'
      else granted.grantee::regrole::text end, ', ') as roles
  from objects o
  join pg_namespace n on n.nspname = $1
  join pg_default_acl d on d.defaclrole = o.owner and d.defaclobjtype::text = o.kind
    and d.defaclnamespace in (0, n.oid)
  cross join aclexplode(o.acl) granted
  join aclexplode(d.defaclacl) by_default using (grantee, privilege_type)
  where case
    -- The migration revokes the functions from public, so only the operator can have granted them.
    when granted.grantee = 0 then o.kind = 'r'
      and exists (select from aclexplode(n.nspacl) where grantee not in (o.owner, n.nspowner))
    when pg_has_role(granted.grantee, o.owner, 'usage') then false
    -- A restricted role may get its own privileges this way. An owner may be a member of any role.
    when pg_has_role(granted.grantee, 'usage') and not pg_has_role(o.owner, 'usage') then false
    else has_schema_privilege(granted.grantee, n.oid, 'usage') end`;

/** The warning for a schema whose Jobs other roles can reach through default privileges. */
export async function exposureWarning(
  sessions: PooledSessions,
  schema: string,
): Promise<StoreWarning | undefined> {
  const qualified = (name: string): string => `${quoteName(schema)}.${name}`;
  const relations = relationsOf(quoteName(schema));
  const tables = [qualified("steps"), ...relations.tables, ...relations.views];
  const functions = PUBLIC_CALLS.map(qualified);
  const values = [schema, JSON.stringify(tables), JSON.stringify(functions)];
  const [{ roles } = {}] = await sessions
    .withSession(({ execBare }) => execBare(INSPECTION, values))
    // Ignore other errors: a restricted role, or a PostgreSQL-compatible server, may be unable to
    // read these catalogs and still run Jobs.
    .catch((error): readonly Row[] => {
      if (isStoreError(error) && error.code === "unreachable") throw error;
      return [];
    });
  if (!roles) return undefined;
  const message =
    `default privileges let ${roles} read or change the Jobs in the schema ${schema}\n` +
    "help: use a schema without default privileges, or run as the owner: " +
    `revoke all on ${tables.join(", ")} from ${roles}; ` +
    `revoke all on function ${functions.join(", ")} from ${roles};`;
  return { code: "exposedSchema", message };
}
