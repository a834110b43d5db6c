// Reads the HTML that `preact-render-to-string` returns.

/** The text of some HTML, as in `textContent`. */
export const textOf = (html: string): string =>
  html
    .replaceAll(/<[^>]*>/g, "")
    .replaceAll("&quot;", '"')
    .replaceAll("&lt;", "<")
    .replaceAll("&amp;", "&");

/**
 * The content of each `tag` element whose start tag contains `attribute`.
 * Such an element must not contain another with the same tag.
 */
export function elementsOf(html: string, tag: string, attribute = ""): readonly string[] {
  const element = new RegExp(
    `<${tag}(?=[ >])[^>]*${RegExp.escape(attribute)}[^>]*>(.*?)</${tag}>`,
    "gs",
  );
  return Array.from(html.matchAll(element), ([, content = ""]) => content);
}

/** The content of the section with this accessible name. Throws unless there is exactly one. */
export function regionOf(html: string, name: string): string {
  const [region, ...others] = elementsOf(html, "section", `aria-label="${name}"`);
  if (region === undefined || others.length > 0) {
    throw new Error(`expected one region "${name}" in ${html}`);
  }
  return region;
}
