// `npm run release:prepare -- OWNER/NAME`: sets the repository address, and removes the passages
// that hold only until the first release.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { main, runNpmAttached } from "./command.ts";
import { UNPUBLISHED_PAGES, withoutUnpublished } from "./manual.ts";
import { parseRepository } from "./preflight.ts";
import { root } from "./workspaces.ts";

await main(async () => {
  const [given, ...extra] = process.argv.slice(2);
  const url = parseRepository(extra.length === 0 ? given : undefined);
  runNpmAttached(["pkg", "set", "repository.type=git", `repository.url=${url}`]);
  for (const path of UNPUBLISHED_PAGES.map((page) => join(root, page))) {
    writeFileSync(path, withoutUnpublished(readFileSync(path, "utf8")));
  }
  console.log(`The repository is ${url}, and ${UNPUBLISHED_PAGES.join(" and ")} install by name.`);
});
