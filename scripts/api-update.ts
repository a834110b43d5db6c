// `npm run api:update`: rebuilds the named packages, or all, and rewrites their API reports.
import { basename } from "node:path";
import { listWorkspaces } from "./checks/source-tree.mjs";
import { capture, root, toolEntry } from "./child-process.mjs";
import { main } from "./release/command.ts";

await main(async () => {
  const all: readonly string[] = listWorkspaces(root)
    .filter(({ manifest }) => manifest.scripts?.api !== undefined)
    .map(({ manifest }) => manifest.name);
  const named = process.argv.slice(2).map((name) => {
    const found = all.find((one) => basename(one) === basename(name));
    if (found !== undefined) return found;
    const known = all.map((one) => basename(one)).join(", ");
    throw new Error(`"${name}" is not a package with an API report\nhelp: use one of ${known}`);
  });
  const packages = named.length > 0 ? named : all;
  const filters = packages.map((name) => `--filter=${name}`);
  const flags = ["--only", "--concurrency=2", "--output-logs=errors-only"];
  for (const args of [
    ["scripts/bootstrap.mjs", ...packages],
    [toolEntry("turbo"), "run", "api", ...filters, ...flags, "--", "--local"],
  ]) {
    const { code } = await capture(process.execPath, args, { cwd: root, output: "inherit" });
    if (code !== 0) throw new Error("the reports were not updated");
  }
});
