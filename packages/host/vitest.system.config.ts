import { defineConfig } from "vitest/config";
import { systemTestOptions } from "../config/vitest.ts";

export default defineConfig(systemTestOptions("host"));
