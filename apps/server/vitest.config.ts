import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { testOptions } from "../../packages/config/vitest.ts";

/** Reading settings needs only the startup error, so the rest of the fleet is not compiled. */
const startError = new URL("../../packages/fleet/src/errors/start-error.ts", import.meta.url);
const aliases = [{ find: /^@mesh\/fleet$/, replacement: fileURLToPath(startError) }];

export default defineConfig(testOptions("server", { aliases }));
