// Builds a package's declaration files, so that a program with `declaration: true` can write down
// every type that it gets from the package. scripts/test/declarations.test.ts checks that.
//
// The compiler inlines a type alias only if its file does not export it. So all types go into one
// file, `types.d.ts`, which exports just the public ones, and each entry re-exports its share.
// tsup's own build makes several chunks that export private aliases to each other.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { type OutputOptions, rollup } from "rollup";
import { dts } from "rollup-plugin-dts";

const sourceOf = (name: string, entry = "index"): string[] => [
  fileURLToPath(new URL(`../${name}/src/${entry}.ts`, import.meta.url)),
];

/** The workspaces and entries that are bundled. All other packages stay imports. */
const BUNDLED: Readonly<Record<string, string[]>> = {
  "@mesh/input": sourceOf("input"),
  "@mesh/jobs/internal": sourceOf("jobs", "internal"),
  "@mesh/concurrency/internal": sourceOf("concurrency", "internal"),
  "@mesh/views": sourceOf("views"),
  "@mesh/dashboard": sourceOf("dashboard"),
};

/** Writes `dist/NAME.d.ts` and `dist/NAME.d.cts` for each entry of the current folder's package. */
export async function buildDeclarations(entries: readonly string[]): Promise<void> {
  // Rollup would turn the shared file into one of its entries, so the entries get stand-ins.
  const standIns = mkdtempSync(resolve("dist/entries-"));
  const input = entries.map((path) => [basename(path, ".ts"), writeStandIn(standIns, path)]);
  const compilerOptions = { paths: BUNDLED, preserveSymlinks: false };
  const bundle = await rollup({
    input: Object.fromEntries(input),
    external: (id) => !/^\.|\.ts$/.test(id) && !(id in BUNDLED),
    plugins: [dts({ tsconfig: "tsconfig.src.json", compilerOptions })],
    onLog(level, log, handle) {
      if (log.code !== "CIRCULAR_DEPENDENCY") handle(level, log);
    },
  }).finally(() => rmSync(standIns, { recursive: true }));
  for (const extension of ["d.ts", "d.cts"]) await bundle.write(outputOptions(extension));
  await bundle.close();
}

function writeStandIn(folder: string, entry: string): string {
  const path = join(folder, basename(entry));
  writeFileSync(path, `export * from "../../${entry}";\n`);
  return path;
}

function outputOptions(extension: string): OutputOptions {
  const { name: packageName, peerDependencies } = JSON.parse(readFileSync("package.json", "utf8"));
  // A program that does not import the arbitraries must compile without fast-check.
  const needsFastCheck = (id: string): boolean =>
    "fast-check" in Object(peerDependencies) && /[\\/]src[\\/]testing\b/.test(id);
  return {
    dir: "dist",
    entryFileNames: `[name].${extension}`,
    chunkFileNames: `[name].${extension}`,
    manualChunks: (id, { getModuleInfo }) =>
      getModuleInfo(id)?.isEntry || needsFastCheck(id) ? undefined : "types",
    hoistTransitiveImports: false,
    // The compiler names a type only through an entry that the program has loaded, and the other
    // entries return types that only the main one exports.
    banner: ({ isEntry, name }) =>
      isEntry && name !== "index" ? `import type {} from "${packageName}";` : "",
  };
}
