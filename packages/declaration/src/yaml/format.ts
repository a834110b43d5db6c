import { checkObject } from "@mesh/input";
import { Document, Scalar, visit } from "yaml";
import { checkParsed, type Manifest } from "../model/manifest.ts";
import { CONTROL } from "./document.ts";
import { AMBIGUOUS } from "./node.ts";

/**
 * A manifest as YAML text. `parseManifestYaml` reads it back as the same manifest, without warnings
 * about the text.
 */
export function formatManifestYaml(manifest: Manifest): string {
  checkParsed(manifest, "manifest");
  const isInterval = manifest.kind === "CronJob" && manifest.schedule === "";
  return formatYaml(isInterval ? { ...manifest, schedule: undefined } : manifest);
}

/**
 * Plain data as YAML text that means the same in YAML 1.1 and 1.2. A string that a common parser
 * would read as a boolean, number or date gets quotes. Characters that are not allowed in a
 * manifest are written as escapes.
 */
export function formatYaml(value: object): string {
  checkObject(value, "value");
  const document = new Document(value, { aliasDuplicateObjects: false });
  visit(document, {
    Scalar: (_, node) => {
      if (typeof node.value === "string" && needsQuotes(node.value)) {
        node.type = Scalar.QUOTE_DOUBLE;
      }
    },
  });
  // Never fold a quoted string: when `yaml` folds one, a line of a single space becomes a `\`.
  const text = document.toString({ lineWidth: 0, doubleQuotedMinMultiLineLength: Infinity });
  // Escaping is safe here: `needsQuotes` put each string with such a character in double quotes.
  return text.replace(new RegExp(ESCAPED, "gu"), (unit) => escapeOf(unit));
}

/** Characters that a manifest or YAML forbids, and bidirectional controls, which disguise text. */
const ESCAPED = new RegExp(`${CONTROL.source}|[\u202a-\u202e\u2066-\u2069\ufffe\uffff]`, "u");

/** Dates in YAML 1.1, and `=` and `<<`, which have a special meaning there. */
const OLDER = /^(?:\d{4}-\d\d?-\d\d?(?:[Tt \t].*)?|=|<<)$/;

/**
 * What some parser reads as a number, once digit separators are removed. Parsers accept more than
 * either specification: Go reads `0X1F` and `1_0.5`, Ruby `1,000`, and `yaml` even `.` and `e3`.
 */
const NUMBER =
  /^[-+]?(?:0x[\da-f]*|0[bo][-+]?\d*|\.inf|\.nan|(?=.)\d*(?::[0-5]?\d)*(?:\.\d*)?(?:e[-+]?\d+)?)$/i;

/**
 * White space that requires quotes around a one-line string: a tab, which PyYAML rejects, and a
 * Unicode space at either end, which YAML reads as text but `trim` would remove.
 */
const FRAGILE_SPACE = /\t|^[^\S ]|[^\S ]$/;

function needsQuotes(text: string): boolean {
  return (
    AMBIGUOUS.test(text) ||
    OLDER.test(text) ||
    NUMBER.test(text.replace(/[_,]/g, "")) ||
    /^(?:true|false|null)$/i.test(text) ||
    ESCAPED.test(text) ||
    /[\r\ufeff]/.test(text) ||
    (text.includes("\n") ? !BLOCK.test(text) : FRAGILE_SPACE.test(text))
  );
}

/**
 * Text that can be written as a block after `|`. Its lines do not end in white space, which some
 * programs remove.
 */
const BLOCK = /^\S(?:.*\S)?(?:\n+(?:.*\S))*\n?$/;

function escapeOf(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
