import { isLabel } from "@mesh/input";

export const MAX_NAME = 40;

/** Gives each manifest a name of its own that the rules allow, near to what is preferred. */
export function createNames(maxLength = MAX_NAME): (preferred: string) => string {
  const taken = new Set<string>();
  return (preferred) => {
    const plain = plainName(preferred);
    for (let count = 1; ; count++) {
      const end = count === 1 ? "" : `-${count}`;
      const start = plain.slice(0, maxLength - end.length).replace(/-+$/, "");
      const name = `${isLabel(start, maxLength) ? start : "job"}${end}`;
      if (taken.has(name)) continue;
      taken.add(name);
      return name;
    }
  };
}

/** A string as a valid name: lower-case letters and digits, with hyphens for all else. */
export function plainName(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-+|-+$/g, "");
}
