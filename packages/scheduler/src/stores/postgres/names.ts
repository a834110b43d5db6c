import { rangeError } from "../../errors/errors.ts";
import { quoteName } from "../sql/base/builder.ts";

/** The key words that cannot name a schema without quotes, as of PostgreSQL 18. */
const RESERVED = `all analyse analyze and any array as asc asymmetric authorization binary both
  case cast check collate collation column concurrently constraint create cross current_catalog
  current_date current_role current_schema current_time current_timestamp current_user default
  deferrable desc distinct do else end except false fetch for foreign freeze from full grant group
  having ilike in initially inner intersect into is isnull join lateral leading left like limit
  localtime localtimestamp natural not notnull null offset on only or order outer overlaps placing
  primary references returning right select session_user similar some symmetric system_user table
  tablesample then to trailing true union unique user using variadic verbose when where window
  with`.split(/\s+/);

/**
 * A validated schema name for use in SQL, quoted only if it is a reserved word. Other names must
 * stay unquoted, because the keys of advisory locks are derived from table names.
 */
export const quoteIfReserved = (schema: string): string =>
  RESERVED.includes(schema) ? quoteName(schema) : schema;

/**
 * Validates and returns the schema's name, `mesh` by default. It is safe inside a string literal.
 */
export function checkSchema(schema: unknown = "mesh"): string {
  if (typeof schema === "string" && /^[a-z_][a-z0-9_]{0,40}$/.test(schema)) return schema;
  const rule = "1 to 41 lower-case letters, digits and underscores, not a digit first";
  throw rangeError("invalidArgument", `schema must be ${rule}, found ${String(schema)}`);
}

export function checkRole(role: unknown): string {
  if (typeof role === "string" && /^[^\0]+$/.test(role) && Buffer.byteLength(role) < 64)
    return role;
  const message = `role must be a name of 1 to 63 bytes, found ${JSON.stringify(role)}`;
  throw rangeError("invalidArgument", message);
}
