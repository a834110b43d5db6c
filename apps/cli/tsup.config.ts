import { fileURLToPath } from "node:url";
import { defineConfig, type Options } from "tsup";
import { programBuild } from "../../packages/config/tsup.ts";

/** date-fns-tz declares itself free of side effects, but a nested package.json hides that. */
const dropUnusedDateFns: NonNullable<Options["esbuildPlugins"]>[number] = {
  name: "drop-unused-date-fns",
  setup: (build) =>
    build.onResolve({ filter: /^date-fns-tz$/ }, ({ path }) => ({
      path: fileURLToPath(import.meta.resolve(path)),
      sideEffects: false,
    })),
};

/** Minified, because loading takes longer than most commands. */
const minified = (entry: string[]): Options => ({
  ...programBuild(entry),
  esbuildPlugins: [...(programBuild(entry).esbuildPlugins ?? []), dropUnusedDateFns],
  esbuildOptions(options) {
    // Names stay, so that stack traces are readable.
    options.minifyWhitespace = true;
    options.minifySyntax = true;
  },
});

// The two builds run at the same time, so neither may delete the other's output.
export default defineConfig([
  { ...minified(["src/index.ts", "src/main.ts"]), clean: ["!cron-main.cjs*"] },
  { ...minified(["src/cron-main.ts"]), format: "cjs", banner: {}, clean: false, splitting: false },
]);
