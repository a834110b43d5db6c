// The sections of the API reference for the four pure packages. Every export is in exactly one.

/** Section titles and the names of their exports, both in reading order. */
export type Groups = Readonly<Record<string, string>>;

export const API_INDEX = "docs/reference/api/index.md";

/** The sections of each generated page, from the index's headings and their lists. */
export function groupsByPage(index: string): Readonly<Record<string, Groups>> {
  const pages = index
    .split(/^## /m)
    .slice(1)
    .map((section) => {
      const [entry = ""] = section.split(/\s/);
      const items = section.matchAll(/^- (.+?): (.+)/gm);
      const groups = Array.from(items, ([, title, names]) => [title, names]);
      return [entry.replace("/", "-"), Object.fromEntries(groups)];
    });
  return Object.fromEntries(pages);
}

/** Whether a generated page belongs to a pure package, and so must group its exports. */
export const isGrouped = (page: string): boolean =>
  /^(cron|jobs|concurrency|declaration)(-|$)/.test(page);

export const namesIn = (group: string): string[] => group.match(/\w+/g) ?? [];

/** What is wrong with the groups of a page that has these exports. */
export function groupProblems(groups: Groups, exported: readonly string[]): string[] {
  const listed = Object.values(groups).flatMap(namesIn);
  const problems = listed.flatMap((name, index) => {
    if (!exported.includes(name)) return `${name} is in a group, but is not exported`;
    return listed.indexOf(name) < index ? `${name} is listed twice` : [];
  });
  const unlisted = exported.filter((name) => !listed.includes(name));
  return [...problems, ...unlisted.map((name) => `${name} has no group`)];
}
