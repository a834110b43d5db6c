import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { testOptions } from "../config/vitest.ts";

const cutNetwork = fileURLToPath(new URL("./test/cut-network.ts", import.meta.url));

export default defineConfig(testOptions("jobs", { setupFiles: [cutNetwork] }));
