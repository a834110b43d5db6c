import { defineConfig } from "tsup";
import { programBuild } from "../../packages/config/tsup.ts";

export default defineConfig(programBuild(["src/main.ts"]));
