import { defineConfig } from "tsup";
import { appBuild } from "../config/tsup.ts";

const build = appBuild(["src/index.ts"]);

// The control plane is not published. Bundling the whole scheduler keeps one copy of its classes.
export default defineConfig({
  ...build,
  noExternal: [...(build.noExternal ?? []), /^@mesh\/scheduler/],
  external: ["@opentelemetry/api"],
});
