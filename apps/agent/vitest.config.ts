import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { testOptions } from "../../packages/config/vitest.ts";

/** Reading settings needs only the startup error, so the rest of the host is not compiled. */
const startError = new URL("../../packages/host/src/runtime/start-error.ts", import.meta.url);
const aliases = [{ find: /^@mesh\/host$/, replacement: fileURLToPath(startError) }];

export default defineConfig(testOptions("agent", { aliases }));
