import { defineConfig } from "vitest/config";
import { testOptions } from "../config/vitest.ts";

// Compiled decorators import helpers that only Vite provides.
export default defineConfig(testOptions("nestjs", { needsVite: true }));
