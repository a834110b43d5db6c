import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** The part of esbuild's plugin interface that is used here, which all its versions have. */
interface Build {
  onLoad(options: { filter: RegExp }, load: (file: { path: string }) => { contents: string }): void;
}

/** The source that replaces `sql-files.ts`, for these texts by file name. */
export const sqlFilesModule = (files: Readonly<Record<string, string>>): string =>
  `export const SQL_FILES = ${JSON.stringify(files)};`;

/** An esbuild plugin that replaces `sql-files.ts` by the text of the files that it would read. */
export const inlineSql = {
  name: "inline-sql",
  setup(build: Build): void {
    build.onLoad({ filter: /sql-files\.ts$/ }, ({ path }) => {
      const folder = dirname(path);
      const files = readdirSync(folder)
        .filter((name) => name.endsWith(".sql"))
        .map((name) => [name, readFileSync(join(folder, name), "utf8")]);
      return { contents: sqlFilesModule(Object.fromEntries(files)) };
    });
  },
};
