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
      if (error === undefined) {
        const value: unknown = document.toJS({ maxAliasCount: 100 });
        // This throws for an alias inside its own anchor, which no importer could walk.
        JSON.stringify(value);
        return value;
      }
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
