import { quoteName } from "../sql/base/builder.ts";
import { FUNCTIONS, PUBLIC_CALLS } from "./routines/install.ts";
import { relationsOf } from "./schema/schema.ts";

/**
 * The statements that grant `role` what it needs to run a scheduler. Objects are named one by one,
 * because the schema may also hold those of the application.
 */
export function grantStatements(schemaName: string, role: string): readonly string[] {
  const schema = quoteName(schemaName);
  const { tables, views, sequences } = relationsOf(schema);
  const grant = (privileges: string, name: string): string =>
    `grant ${privileges} ${name} to ${quoteName(role)}`;
  const grants = [
    ...views.map((view) => grant("select on", view)),
    ...tables.map((table) => grant("select, insert, update, delete on", table)),
    ...sequences.map((sequence) => grant("update, usage on sequence", sequence)),
    ...[...FUNCTIONS, ...PUBLIC_CALLS].map((name) =>
      grant("execute on function", `${schema}.${name}`),
    ),
  ];
  return [
    grant("usage on schema", schema),
    grant("select on", `${schema}.steps`),
    ...grants.map(ifExists),
  ];
}

/**
 * Wraps a grant so that it ignores a missing object, because grants may run before the upgrade that
 * adds the object.
 */
const ifExists = (grant: string): string =>
  `do 'begin ${grant.replaceAll("'", "''")};
    exception when undefined_table or undefined_function then null; end'`;
