import { defineConfig } from "tsup";
import { packageBuild } from "../config/tsup.ts";

export default defineConfig(packageBuild(["src/index.ts", "src/yaml.ts", "src/testing.ts"]));
