import { defineConfig } from "tsup";
import { packageBuild } from "../config/tsup.ts";

// With the errors in a chunk of their own, a bundle can use them without loading the schemas.
export default defineConfig(packageBuild(["src/index.ts", "src/errors.ts"]));
