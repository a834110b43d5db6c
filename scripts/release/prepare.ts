// `npm run release:prepare -- OWNER/NAME`: sets the repository address, points links at the
// manual's site, and removes the passages that hold only until the first release.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { main, run, runNpmAttached } from "./command.ts";
import { UNPUBLISHED_PAGES, withoutUnpublished } from "./manual.ts";
import { parseRepository } from "./preflight.ts";
import { siteOf } from "./site.ts";
import { linkToSite } from "./site-links.ts";
import { repositoryUrl, root } from "./workspaces.ts";

await main(async () => {
  const [given, ...extra] = process.argv.slice(2);
  const url = parseRepository(extra.length === 0 ? given : undefined);
  const site = siteOf(url);
  if (site === undefined) throw new Error(`${url} is not on GitHub`);
  const previousSite = siteOf(repositoryUrl());
  const pages = (await run("git", ["ls-files", "-z", "*.md"])).split("\0").filter(Boolean);
  for (const source of pages.filter((page) => existsSync(join(root, page)))) {
    const before = readFileSync(join(root, source), "utf8");
    const published = UNPUBLISHED_PAGES.includes(source) ? withoutUnpublished(before) : before;
    const after = linkToSite(published, { source, site, previousSite });
    if (after !== before) writeFileSync(join(root, source), after);
  }
  runNpmAttached(["pkg", "set", "repository.type=git", `repository.url=${url}`]);
  console.log(`The repository is ${url}, and the READMEs and the manual install by name.`);
  console.log(`Links to the manual lead to ${site}, which the version's tag publishes.`);
});
