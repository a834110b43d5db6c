import { type Document, visit } from "yaml";

const SPACE = String.raw`[\u00a0\u1680\u2000-\u200b\u202f\u205f\u2060\u3000]`;
const IN_KEY = new RegExp(SPACE);
const IN_VALUE = new RegExp(String.raw`(?<=^ {0,200}(?:-?|[\w.-]{1,200}:))${SPACE}`, "m");

interface Finding {
  readonly message: string;
  readonly help: string;
}

/**
 * The first character in the YAML file `name` that only looks like a space, where a real one is
 * meant. Text copied from a web page can parse without an error, but with another structure.
 */
export function findLookalikeSpace(
  document: Document,
  text: string,
  name: string,
): Finding | undefined {
  let found: Finding | undefined;
  visit(document, {
    Scalar(role, { type, range }) {
      if (type !== "PLAIN" || !range) return undefined;
      const match = (role === "key" ? IN_KEY : IN_VALUE).exec(text.slice(range[0], range[1]));
      if (match === null) return undefined;
      const line = text.slice(0, range[0] + match.index).split("\n").length;
      const unit = match[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
      found = {
        message: `${name}:${line}: U+${unit} looks like a space, but YAML reads it as text`,
        help: "replace each one with an ordinary space, or quote the value",
      };
      return visit.BREAK;
    },
  });
  return found;
}
