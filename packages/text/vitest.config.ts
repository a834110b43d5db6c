import { defineConfig } from "vitest/config";
import { testOptions } from "../config/vitest.ts";

export default defineConfig(testOptions("text"));
