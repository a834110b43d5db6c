import { defineConfig, type Options } from "tsup";
import { programBuild } from "../../packages/config/tsup.ts";

/** Minified, because loading takes longer than most commands. */
const minified = (entry: string[]): Options => ({
  ...programBuild(entry),
  esbuildOptions(options) {
    // Names stay, so that stack traces are readable.
    options.minifyWhitespace = true;
    options.minifySyntax = true;
  },
});

// The two builds run at the same time, so neither may delete the other's output.
export default defineConfig([
  { ...minified(["src/index.ts", "src/main.ts"]), clean: ["!cron-main.js*"] },
  { ...minified(["src/cron-main.ts"]), clean: false, splitting: false },
]);
