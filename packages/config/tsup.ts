import { fileURLToPath } from "node:url";
import type { Options } from "tsup";
import { inlineSql } from "./inline-sql.ts";

/**
 * A published package: ESM, CJS and declarations for each entry. Dependencies stay external; what
 * is only a development dependency (`@mesh/input`, `@mesh/views` and `@mesh/dashboard`) is
 * bundled in, types too.
 */
export function packageBuild(entry: string[]): Options {
  return {
    entry,
    format: ["esm", "cjs"],
    // Most of a build's time, and nobody needs them to start something.
    dts: process.env.MESH_BUILD !== "run" && {
      compilerOptions: {
        paths: {
          "@mesh/input": [sourceOf("input")],
          "@mesh/jobs/deadlines": [sourceOf("jobs", "deadlines")],
          "@mesh/concurrency/settings": [sourceOf("concurrency", "settings")],
          "@mesh/views": [sourceOf("views")],
          "@mesh/dashboard": [sourceOf("dashboard")],
        },
        ignoreDeprecations: "5.0",
      },
    },
    clean: true,
    target: "es2022",
    platform: "neutral",
    splitting: true,
    esbuildPlugins: [inlineSql],
    tsconfig: "tsconfig.src.json",
  };
}

const sourceOf = (name: string, entry = "index"): string =>
  fileURLToPath(new URL(`../${name}/src/${entry}.ts`, import.meta.url));

/** An app: ESM for Node.js, its dependencies resolved at run time. */
export function appBuild(entry: string[]): Options {
  return {
    entry,
    format: ["esm"],
    dts: false,
    clean: true,
    target: "node20",
    platform: "node",
    splitting: true,
    esbuildPlugins: [inlineSql],
    sourcemap: true,
  };
}

/**
 * A published program. Everything but its `dependencies` is bundled, including all workspaces, so
 * its tarball installs alone and holds one copy of each of our classes.
 */
export function programBuild(entry: string[]): Options {
  // Bundled CommonJS code loads the modules of Node.js with `require`.
  const banner = [
    'import { createRequire as createBundleRequire } from "node:module";',
    "const require = createBundleRequire(import.meta.url);",
  ];
  return { ...appBuild(entry), external: ["@opentelemetry/api"], banner: { js: banner.join(" ") } };
}
