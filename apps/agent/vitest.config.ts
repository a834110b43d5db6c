import { fileURLToPath } from "node:url";
import { defineConfig, mergeConfig } from "vitest/config";
import { testOptions } from "../../packages/config/vitest.ts";

/** Reading settings needs only the startup error, so the rest of the host is not compiled. */
const startError = new URL("../../packages/host/src/runtime/start-error.ts", import.meta.url);

export default defineConfig(
  mergeConfig(testOptions("agent"), {
    resolve: { alias: [{ find: /^@mesh\/host$/, replacement: fileURLToPath(startError) }] },
  }),
);
