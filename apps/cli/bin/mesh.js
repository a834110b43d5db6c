#!/usr/bin/env node
import module from "node:module";

// From Node.js 22 on, what was compiled once is read the next time.
module.enableCompileCache?.();
const entry = process.argv[2] === "cron" ? "cron-main" : "main";
await import(`../dist/${entry}.js`).catch(async (error) => {
  // Only a clone can be unbuilt; an installed package has no scripts folder.
  if (import.meta.url.includes("/node_modules/")) throw error;
  const { explainStart } = await import("../../../scripts/not-built.mjs");
  explainStart(error, { program: "mesh", app: "@mesh/cli" });
});
