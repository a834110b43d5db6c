#!/usr/bin/env node
// This folder is CommonJS, so that `mesh cron` does not wait for the loader of ES modules.

// What was compiled once is read the next time.
require("node:module").enableCompileCache();
const start = async () =>
  process.argv[2] === "cron" ? require("../dist/cron-main.cjs") : import("../dist/main.js");
start().catch(async (error) => {
  // Only a clone can be unbuilt; an installed package has no workspaces beside it.
  if (/[\\/]node_modules[\\/]/.test(__filename)) throw error;
  const { explainStart } = await import("../../../packages/config/not-built.mjs");
  explainStart(error, { program: "mesh", app: "@mesh/cli" });
});
