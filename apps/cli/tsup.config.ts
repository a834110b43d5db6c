import { defineConfig } from "tsup";
import { programBuild } from "../../packages/config/tsup.ts";

/** Minified, because loading takes longer than most commands. Only `mesh dev` loads the server. */
export default defineConfig({
  ...programBuild(["src/index.ts", "src/main.ts"]),
  esbuildOptions(options) {
    // Names stay, so that stack traces are readable.
    options.minifyWhitespace = true;
    options.minifySyntax = true;
  },
});
