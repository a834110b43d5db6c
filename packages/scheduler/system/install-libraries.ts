import { cpSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { type Consumer, installPacked } from "./packed.ts";

const LIBRARIES = [
  "@mikro-orm/core",
  "@mikro-orm/postgresql",
  "@prisma/adapter-pg",
  "@prisma/client",
  "@prisma/orm-family-sql",
  "@prisma/orm-framework",
  "@prisma/orm-postgres",
  "@prisma/orm-target-postgres",
  "@prisma/orm-toolchain",
  "drizzle-orm",
  "esbuild",
  "knex",
  "kysely",
  "pg",
  "pg-8.11",
  "pg-promise",
  "postgres",
  "prisma",
  "sequelize",
  "temporal-polyfill",
  "typeorm",
];

export interface LibraryConsumer extends Consumer {
  readonly load: NodeJS.Require;
  /** Bundles a TypeScript file of the project. */
  compile(from: string, to: string): Promise<void>;
}

/** A project with everything that `stacks/libraries.ts` needs, `others` and further `workspaces`. */
export async function installLibraries(
  others: readonly string[] = [],
  workspaces: readonly string[] = [],
): Promise<LibraryConsumer> {
  const consumer = await installPacked([...LIBRARIES, ...others], workspaces);
  const at = (file: string): string => join(consumer.folder, file);
  const load = createRequire(at("package.json"));
  const compile: LibraryConsumer["compile"] = (from, to) =>
    load("esbuild").build({
      entryPoints: [at(from)],
      outfile: at(to),
      format: to.endsWith(".cjs") ? "cjs" : "esm",
      bundle: true,
      platform: "node",
      packages: "external",
    });
  cpSync(new URL("stacks/schema.prisma", import.meta.url), at("schema.prisma"));
  // Keeps Prisma offline: it would check for updates, and download an engine that is not used here.
  const offline = { CHECKPOINT_DISABLE: "1", PRISMA_SCHEMA_ENGINE_BINARY: process.execPath };
  await consumer.node(["node_modules/.bin/prisma", "generate", "--no-hints"], offline);
  await compile("generated/client.ts", "generated/client.js");
  return { ...consumer, load, compile };
}
