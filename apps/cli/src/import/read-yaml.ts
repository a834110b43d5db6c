import { findLookalikeSpace } from "@mesh/text";
import { parseAllDocuments } from "yaml";
import { badInput } from "../errors/command-error.ts";
import { nameOfGiven } from "../input/text-files.ts";

/**
 * The documents of another program's YAML file, as plain data. Unlike in a manifest, anchors and
 * merge keys are allowed.
 */
export function readYaml(text: string, file: string): readonly unknown[] {
  const documents = parseAllDocuments(text, { merge: true, logLevel: "silent" });
  return [...documents].map((document) => {
    const space = findLookalikeSpace(document, text, nameOfGiven(file));
    if (space !== undefined) throw badInput("import.yaml", space.message, space.help);
    const [error] = document.errors;
    try {
      if (error === undefined) return document.toJS({ maxAliasCount: 100 });
    } catch (cause) {
      throw noYaml(file, cause as Error);
    }
    throw noYaml(file, error);
  });
}

function noYaml(file: string, { message }: Error): Error {
  return badInput(
    "import.yaml",
    `${nameOfGiven(file)} is not valid YAML: ${message.split("\n")[0]}`,
  );
}
