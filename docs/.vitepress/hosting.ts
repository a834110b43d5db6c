// Where the site is served. .github/workflows/manual.yml sets both variables.

/**
 * The site's path on its host, with a slash at each end. The default is not `/`, so that every
 * local build and link check reveals a link that would break under a project's path on Pages.
 */
export const base: string = process.env.DOCS_BASE || "/mesh/";

/** Where a git host shows the repository's files, ending in a slash. */
export const sourceUrl: string | undefined = process.env.DOCS_SOURCE_URL || undefined;
