// Points the repository's own pages at the site, for readers on GitHub. GitHub shows the expression
// tester as HTML source, and lacks the API reference, which is generated.
import { basename } from "node:path";
import { replaceLinks } from "./manual.ts";
import { addressOnSite, TESTER } from "./site.ts";
import { publicWorkspaces } from "./workspaces.ts";

export interface SiteLinking {
  /** The page's path in the repository. */
  readonly source: string;
  readonly site: string;
  /** The site that an earlier `release:prepare` has linked, if any. */
  readonly previousSite: string | undefined;
}

const API_INDEX = "docs/reference/api/index.md";
/** The sentence that tells a reader to build the site in a clone. */
const BUILD_IT = /^.*`npm run docs`.*$/m;
const DOCUMENTATION_SECTION = /^## Documentation\r?\n(?:(?!^## ).)*/ms;

/** The page with its links to the site. A second call changes nothing, unless the site differs. */
export function linkToSite(markdown: string, { source, site, previousSite }: SiteLinking): string {
  const redirect = (text: string, isWanted: (path: string) => boolean): string =>
    replaceLinks(text, source, (link) => {
      const address = isWanted(link.path) ? addressOnSite(site, link.path) : undefined;
      return address && `[${link.text}](${address}${link.anchor})`;
    });
  const moved = markdown.replaceAll(`](${previousSite ?? site}`, `](${site}`);
  const page = redirect(moved, (path) => path === TESTER);
  if (source === API_INDEX) return page.replace(BUILD_IT, apiIntroduction(site));
  if (source !== "README.md") return page;
  return page.replace(DOCUMENTATION_SECTION, (section) =>
    redirect(section.replace(BUILD_IT, MANUAL_INTRODUCTION), () => true),
  );
}

const MANUAL_INTRODUCTION =
  `[The manual](docs/index.md) has search, the [API reference](${API_INDEX}) ` +
  `and an [expression tester](${TESTER}).`;

function apiIntroduction(site: string): string {
  const links = publicWorkspaces()
    .filter(({ manifest }) => manifest.bin === undefined)
    .map(({ folder, manifest }) => {
      const page = `docs/reference/api/generated/${basename(folder)}.md`;
      return `[\`${manifest.name}\`](${addressOnSite(site, page)})`;
    });
  return `Each entry point has a generated page; the main ones are ${links.join(", ")}.`;
}
