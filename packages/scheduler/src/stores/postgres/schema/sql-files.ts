import { readdirSync, readFileSync } from "node:fs";

const folder = new URL(".", import.meta.url);

/** The `.sql` files of this folder by name. A build inlines them: see `config/inline-sql.ts`. */
export const SQL_FILES: Readonly<Record<string, string>> = Object.fromEntries(
  readdirSync(folder)
    .filter((name) => name.endsWith(".sql"))
    .map((name) => [name, readFileSync(new URL(name, folder), "utf8")]),
);
