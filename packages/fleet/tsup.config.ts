import { defineConfig } from "tsup";
import { appBuild } from "../config/tsup.ts";

export default defineConfig(appBuild(["src/index.ts"]));
