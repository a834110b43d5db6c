/** How many characters precede the match of a search. A narrow row shows little more. */
const LEAD = 16;

/** Up to `maxLength` characters of a text, from shortly before `index`. An ellipsis marks a cut. */
export function excerpt(text: string, index: number, maxLength: number = Infinity): string {
  const start = Math.max(0, index - LEAD);
  const end = start + maxLength;
  return `${start > 0 ? "…" : ""}${text.slice(start, end)}${end < text.length ? "…" : ""}`;
}
