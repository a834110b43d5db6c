import { defineConfig } from "vitest/config";
import { testOptions } from "./vitest.ts";

const { resolve = {}, test } = testOptions("mutation");

/** The options of the ordinary tests, for Stryker's copy of a package. */
export default defineConfig({
  resolve,
  test: {
    ...test,
    include: ["test/*.prop.test.ts"],
    reporters: [{}],
    // Stryker runs tests in threads, which accept no options of V8.
    execArgv: [],
    env: { FC_SHRINK: "false" },
  },
});
