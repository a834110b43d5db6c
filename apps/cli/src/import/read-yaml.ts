import { type Document, parseAllDocuments, visit } from "yaml";
import { badInput } from "../errors/command-error.ts";
import { nameOfGiven } from "../input/text-files.ts";

/**
 * The documents of another program's YAML file, as plain data. Unlike in a manifest, anchors and
 * merge keys are allowed.
 */
export function readYaml(text: string, file: string): readonly unknown[] {
  const documents = parseAllDocuments(text, { merge: true, logLevel: "silent" });
  return [...documents].map((document) => {
    refuseLookalikeSpaces(document, text, file);
    const [error] = document.errors;
    try {
      if (error === undefined) return document.toJS({ maxAliasCount: 100 });
    } catch (cause) {
      throw noYaml(file, cause as Error);
    }
    throw noYaml(file, error);
  });
}

const SPACE = String.raw`[\u00a0\u1680\u2000-\u200b\u202f\u205f\u2060\u3000]`;

/** Text copied from a web page can parse without an error, but with another structure. */
function refuseLookalikeSpaces(document: Document, text: string, file: string): void {
  const inKey = new RegExp(SPACE);
  const inValue = new RegExp(String.raw`(?<=^ {0,200}(?:-?|[\w.-]{1,200}:))${SPACE}`, "m");
  visit(document, {
    Scalar(role, { type, range }) {
      if (type !== "PLAIN" || !range) return;
      const match = (role === "key" ? inKey : inValue).exec(text.slice(range[0], range[1]));
      if (match === null) return;
      const line = text.slice(0, range[0] + match.index).split("\n").length;
      const unit = match[0].charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");
      throw badInput(
        "import.yaml",
        `${nameOfGiven(file)}:${line}: U+${unit} looks like a space, but YAML reads it as text`,
        "replace each one with an ordinary space, or quote the value",
      );
    },
  });
}

function noYaml(file: string, { message }: Error): Error {
  return badInput(
    "import.yaml",
    `${nameOfGiven(file)} is not valid YAML: ${message.split("\n")[0]}`,
  );
}
