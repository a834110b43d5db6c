// A project that has the packed packages, and each example of the released manual as a file.
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { fileURLToPath } from "node:url";
import { installLibraries, type LibraryConsumer } from "../install-libraries.ts";
import type { Example } from "./examples.ts";
import { CONTEXT, OWN_FILES, SHARED } from "./surroundings.ts";

const LIBRARIES = [
  ...["common", "core", "platform-express", "testing"].map((name) => `@nestjs/${name}`),
  ...["express", "node", "pg"].map((name) => `@types/${name}`),
  "@photostructure/sqlite",
  "date-fns",
  "date-fns-tz",
  "express",
  "fastify",
  "hono",
  "piscina",
  "reflect-metadata",
  "rxjs",
  "zod",
];
const compilerOptions = {
  strict: true,
  noEmit: true,
  skipLibCheck: true,
  target: "es2023",
  module: "preserve",
  moduleDetection: "force",
  lib: ["es2023"],
  types: ["node"],
  allowImportingTsExtensions: true,
  experimentalDecorators: true,
};
const tsc = fileURLToPath(new URL("../../../../node_modules/.bin/tsc", import.meta.url));

/** The path of an example in the project. JavaScript blocks are type-checked as TypeScript. */
export function fileOf({ id, path, code, language }: Example): string {
  if (language === "export") return `exports/${id.replace(/\W+/g, "-")}.ts`;
  if (id === path) return `files/${path}`;
  const name = /^\/\/ (\S+)\.ts\n/.exec(code)?.[1] ?? id.split(":")[1];
  return `pages/${path.replaceAll("/", "-")}/${SHARED.includes(id) ? "scheduler" : name}.ts`;
}

export function write({ folder }: LibraryConsumer, file: string, code: string): void {
  mkdirSync(dirname(join(folder, file)), { recursive: true });
  writeFileSync(join(folder, file), code);
}

export async function createProject(examples: readonly Example[]): Promise<LibraryConsumer> {
  const project = await installLibraries(LIBRARIES, ["declaration", "nestjs", "cli"]);
  const files = examples.map(fileOf);
  for (const example of examples) write(project, fileOf(example), example.code);
  const pages = new Set(files.flatMap((file) => /^pages\/[^/]+/.exec(file) ?? []));
  for (const [name, code] of Object.entries(OWN_FILES)) {
    for (const page of pages) write(project, posix.join(page, name), code);
  }
  const names = CONTEXT.match(/(?<=export const (\{[\w ,]* )?)\w+/g) ?? [];
  const globals = `import * as context from "./context.ts";
    declare global { const ${names.map((name) => `${name}: typeof context.${name}`).join()}; }
    Object.assign(globalThis, context);`;
  write(project, "context.ts", CONTEXT);
  write(project, "globals.ts", globals);
  const tsconfig = { compilerOptions, files: ["globals.ts", ...files.filter(isTypeScript)] };
  write(project, "tsconfig.json", JSON.stringify(tsconfig));
  return project;
}

const isTypeScript = (file: string): boolean => file.endsWith(".ts");

/** The compiler's errors, each of which starts with its file. */
export function typeErrors({ folder }: LibraryConsumer): readonly string[] {
  const args = ["--pretty", "false"];
  const { stdout, stderr, error } = spawnSync(tsc, args, { cwd: folder, encoding: "utf8" });
  if (error !== undefined) throw error;
  return `${stdout}${stderr}`.split(/\n(?! )/).filter((line) => line !== "");
}
