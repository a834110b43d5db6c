#!/usr/bin/env node
await import("../dist/main.js").catch(async (error) => {
  // Only a clone can be unbuilt; an installed package has no workspaces beside it.
  if (import.meta.url.includes("/node_modules/")) throw error;
  const { explainStart } = await import("../../../packages/config/not-built.mjs");
  explainStart(error, { program: "mesh-agent", app: "@mesh/agent" });
});
