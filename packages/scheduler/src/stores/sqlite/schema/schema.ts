import { statementsOf } from "../../sql/base/migrate.ts";
import { SQL_FILES } from "./sql-files.ts";

/** A table, view, index or trigger, with its statement. */
export interface SchemaObject {
  readonly type: string;
  readonly name: string;
  readonly create: string;
}

/** The objects of an up-to-date database, in the order of `schema.sql`. */
export const schemaObjects = (): readonly SchemaObject[] =>
  statementsOf(String(SQL_FILES["schema.sql"])).map((create) => {
    const [, type = "", name = ""] = /^create (?:unique )?(\w+) (\w+)/.exec(create) ?? [];
    return { type, name, create };
  });
