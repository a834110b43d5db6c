import { defineConfig } from "vitest/config";
import { testOptions } from "../../packages/config/vitest.ts";

export default defineConfig(testOptions("agent"));
