// What the programs of a clone say if they were not built; `npm start` builds only `mesh`.
import { fileURLToPath } from "node:url";

/** Says how to build an app whose modules are missing. Any other error is thrown again. */
export function explainStart(error, { program, app }) {
  if (!error?.code?.endsWith?.("MODULE_NOT_FOUND")) throw error;
  const clone = fileURLToPath(new URL("../..", import.meta.url)).replace(/\/$/, "");
  const build = `(cd '${clone}' && node scripts/bootstrap.mjs --run ${app})`;
  console.error(`${program} is not built yet; build it with: ${build}`);
  process.exitCode = 1;
}
