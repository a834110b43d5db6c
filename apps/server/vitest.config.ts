import { fileURLToPath } from "node:url";
import { defineConfig, mergeConfig } from "vitest/config";
import { testOptions } from "../../packages/config/vitest.ts";

/** Reading settings needs only the startup error, so the rest of the fleet is not compiled. */
const startError = new URL("../../packages/fleet/src/errors/start-error.ts", import.meta.url);

export default defineConfig(
  mergeConfig(testOptions("server"), {
    resolve: { alias: [{ find: /^@mesh\/fleet$/, replacement: fileURLToPath(startError) }] },
  }),
);
