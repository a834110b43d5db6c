import { defineConfig } from "tsup";
import { packageBuild } from "../config/tsup.ts";

export default defineConfig({
  ...packageBuild(["src/index.ts", "src/postgres.ts", "src/sqlite.ts", "src/testing.ts"]),
  platform: "node",
  plugins: [
    {
      // For CommonJS, tsup would move the import into a callback, out of the `try` block that tells
      // a user's bundler that the package is optional.
      name: "optional-require",
      renderChunk(code) {
        if (this.format !== "cjs") return undefined;
        const name = '"@opentelemetry/api"';
        return { code: code.replaceAll(`import(${name})`, `require(${name})`) };
      },
    },
  ],
});
