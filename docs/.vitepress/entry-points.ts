import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./markdown.ts";

export interface EntryPoint {
  readonly specifier: string;
  readonly source: string;
  /** The name of the generated page, without an extension. */
  readonly page: string;
}

const libraries = ["scheduler", "nestjs", "cron", "jobs", "concurrency", "declaration"];

/** Every module that the libraries' `exports` fields name. */
export const entryPoints: readonly EntryPoint[] = libraries.flatMap((library) => {
  const folder = join(root, "packages", library);
  const { name, exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  return Object.keys(exports)
    .filter((subpath) => /^\.(\/[\w-]+)?$/.test(subpath))
    .map((subpath) => ({
      specifier: name + subpath.slice(1),
      source: join(folder, "src", `${subpath.slice(2) || "index"}.ts`),
      page: library + subpath.slice(1).replace("/", "-"),
    }));
});
