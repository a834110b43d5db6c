import { mergeConfig } from "vitest/config";
import { testOptions } from "../../packages/config/vitest.ts";

// These tests start last, so one worker would leave a core idle.
export default mergeConfig(testOptions("cli"), { test: { maxWorkers: 2 } });
