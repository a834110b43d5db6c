import { defineConfig } from "vitest/config";
import { systemTestOptions } from "../../../packages/config/vitest.ts";

export default defineConfig(systemTestOptions("embed"));
