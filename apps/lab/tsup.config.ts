import { defineConfig } from "tsup";
import { appBuild } from "../../packages/config/tsup.ts";

export default defineConfig(appBuild(["src/index.ts", "src/with-postgres.ts"]));
