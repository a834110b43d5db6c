import { defineConfig } from "vitest/config";
import { testOptions } from "../config/vitest.ts";

const options = testOptions("fleet");

// Modules are evaluated once, not for each file, so shared test code registers no hooks on import.
export default defineConfig({
  ...options,
  test: { ...options.test, setupFiles: ["../config/vitest-seed.ts"] },
});
