// The addresses of the manual on GitHub Pages, where .github/workflows/manual.yml publishes it.

export const TESTER = "docs/try-an-expression.html";

/** The page that a package's `homepage` leads to, by workspace. */
export const HOMEPAGES: Readonly<Record<string, string>> = {
  "packages/cron": "docs/pure/cron.md",
  "packages/jobs": "docs/pure/jobs.md",
  "packages/concurrency": "docs/pure/concurrency.md",
  "packages/declaration": "docs/pure/declaration.md",
  "packages/scheduler": "docs/library/quickstart.md",
  "packages/nestjs": "docs/library/nestjs.md",
  "apps/cli": "docs/fleet/quickstart.md",
  "apps/server": "docs/fleet/install.md",
  "apps/agent": "docs/fleet/install.md",
};

/**
 * The address of a repository's site, ending in a slash. Undefined for a repository that is not on
 * GitHub. If the site has a custom domain, GitHub redirects this address to it.
 */
export function siteOf(repository: string | undefined): string | undefined {
  const [, owner, name] =
    /github\.com[:/]([^/]+)\/(.+?)(?:\.git)?\/?$/.exec(repository ?? "") ?? [];
  if (owner === undefined || name === undefined) return undefined;
  const host = `${owner.toLowerCase()}.github.io`;
  return name.toLowerCase() === host ? `https://${host}/` : `https://${host}/${name}/`;
}

/** Where the site shows a file of the repository. Undefined if the file is not one of its pages. */
export function addressOnSite(site: string, path: string): string | undefined {
  if (path !== TESTER && !/^docs\/.*\.md$/.test(path)) return undefined;
  const page = path.replace(/\/index\.md$/, "/").replace(/\.md$/, ".html");
  return site + page.slice("docs/".length);
}

/** The package's guide on the site, or the site's first page if HOMEPAGES names none. */
export function homepageOf(folder: string, site: string | undefined): string | undefined {
  return site && addressOnSite(site, HOMEPAGES[folder] ?? "docs/index.md");
}
