import type { Options } from "tsup";
import { buildDeclarations } from "./declarations.ts";
import { inlineSql } from "./inline-sql.ts";

/** The unpublished entries, which are bundled even where their package is a dependency. */
const INTERNAL_ENTRIES: RegExp[] = [/^@mesh\/[a-z]+\/internal$/];

/**
 * A published package: ESM, CJS and declarations for each entry. Dependencies stay external; what
 * is only a development dependency (such as `@mesh/input`, `@mesh/zones` or `@mesh/dashboard`)
 * is bundled in, types too.
 */
export function packageBuild(entry: string[]): Options {
  return {
    entry,
    format: ["esm", "cjs"],
    // Declarations are most of a build's time, and nobody needs them to start something.
    ...(process.env.MESH_BUILD !== "run" && { onSuccess: () => buildDeclarations(entry) }),
    clean: true,
    target: "es2025",
    platform: "neutral",
    splitting: true,
    noExternal: INTERNAL_ENTRIES,
    esbuildPlugins: [inlineSql],
    tsconfig: "tsconfig.src.json",
  };
}

/** An app: ESM for Node.js, its dependencies resolved at run time. */
export function appBuild(entry: string[]): Options {
  return {
    entry,
    format: ["esm"],
    dts: false,
    clean: true,
    target: "node26",
    platform: "node",
    splitting: true,
    noExternal: INTERNAL_ENTRIES,
    esbuildPlugins: [inlineSql],
    sourcemap: true,
  };
}

/**
 * Replaces the libraries that dockerode loads for remote engines and for building images with empty
 * modules, because the agent only runs containers through a local socket. As dependencies, their
 * install scripts would make `pnpm add` fail.
 */
const withoutDockerExtras: NonNullable<Options["esbuildPlugins"]>[number] = {
  name: "without-docker-extras",
  setup(build) {
    const filter = /^(ssh2|split-ca|protobufjs|@grpc\/.*|tar-fs|@balena\/dockerignore)$/;
    build.onResolve({ filter }, ({ path }) => ({ path, namespace: "unused" }));
    build.onLoad({ filter: /./, namespace: "unused" }, () => ({ contents: "" }));
  },
};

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
  return {
    ...appBuild(entry),
    external: ["@opentelemetry/api"],
    banner: { js: banner.join(" ") },
    esbuildPlugins: [inlineSql, withoutDockerExtras],
  };
}
