// Takes the passwords out of a script, so that its shell reads each from a variable.
import { findSecrets, isSecretVariable, isSwitch, type Secret } from "@mesh/input";
import { type Character, readCharacters } from "./words.ts";

/** A script without its passwords. */
export interface CleanScript {
  readonly script: string;
  /** The variable that must hold each password. */
  readonly variables: ReadonlyMap<string, string>;
  /** Whether a password remains: the shell expands a part of it, or it is in a here-document. */
  readonly hasPassword: boolean;
}

/** The start of a script that sets variables for its first command, each to a literal value. */
const ASSIGNMENT = /([A-Za-z_]\w*)=(?:'([^']*)'|"([^"$`\\]*)"|([\w@%+=:,./!#^*?-]+))[ \t]+/gy;

/** More than any real command has. It bounds the search. */
const MAX_PASSWORDS = 50;

/**
 * Turns `sync --token abc` into `sync --token "$SECRET_TOKEN"`. The programs get the same
 * arguments, provided that each variable holds what the shell made of the replaced text.
 */
export function withoutPasswords(given: string): CleanScript {
  const variables = new Map<string, string>();
  const variableFor = (name: string, value: string): string => {
    const first = `SECRET_${name.replace(/\W/g, "_")}`;
    let own = first;
    for (let n = 2; (variables.get(own) ?? value) !== value || given.includes(own); n++)
      own = `${first}_${n}`;
    variables.set(own, value);
    return own;
  };
  let script = given.replace(ASSIGNMENT, (all, name: string, single, double, bare) => {
    const value = (single ?? double ?? bare) as string;
    return isSecretVariable(name, value) ? `${name}="$${variableFor(name, value)}" ` : all;
  });
  for (let count = 0; count < MAX_PASSWORDS; count++) {
    const found = firstPassword(script);
    if (found === undefined) return { script, variables, hasPassword: false };
    const span = spanOf(script, found);
    if (span === undefined) break;
    const { first, after, value } = span;
    const variable = variableFor(found.name.toUpperCase(), value);
    const isInQuotes = first.quote === '"' && after.quote === '"';
    const expansion = isInQuotes ? `\${${variable}}` : `${first.quote}"$${variable}"${after.quote}`;
    script = script.slice(0, first.at) + expansion + script.slice(after.at);
  }
  return { script, variables, hasPassword: true };
}

/** A switch such as `use_token=1` is no password. */
export const firstPassword = (script: string): Secret | undefined =>
  findSecrets(script, "script").find(({ start, end }) => !isSwitch(script.slice(start, end)));

/** Words in which more follows an unquoted password: JSON, mount options, and a bot's URL. */
const LISTS: readonly { before: RegExp; after?: RegExp; separator: RegExp }[] = [
  { before: /["']:\s*$/, separator: /[,}]/ },
  { before: /(?:,|\s-o\s*["']?)[\w-]+=$/, after: /,[\w-]+=/, separator: /,/ },
  { before: /\/bot$/, separator: /\// },
];

/** The characters of a password and their value, if that is literal text. */
function spanOf(
  script: string,
  { start: at, end }: Secret,
): { readonly first: Character; readonly after: Character; readonly value: string } | undefined {
  if (isInHereDocument(script.slice(0, at))) return undefined;
  const characters = readCharacters(script);
  let from = characters.findIndex((one) => one.at >= at);
  const { depth, quote } = characters[from] as Character;
  // The search for passwords does not know that a quote can end the string around one.
  const ends = (one: Character, index: number): boolean =>
    index >= from && (one.at >= end || (one.depth === depth && one.text === "" && quote !== ""));
  let to = characters.findIndex(ends);
  const textAt = (index: number): string => characters[index]?.text ?? "";
  const firstFrom = (start: number, pattern: RegExp): number => {
    const index = characters.findIndex((_, one) => one >= start && pattern.test(textAt(one)));
    return index === -1 ? to : Math.min(index, to);
  };
  if (quote !== "" && /["']/.test(textAt(from))) {
    // The quotes of JSON or of an inner shell stay, so that the secret is the password itself.
    to = firstFrom(from + 1, new RegExp(textAt(from)));
    from += 1;
  } else if (quote !== "" || textAt(from) !== "") {
    const [before, after] = [script.slice(0, at), script.slice(at, end)];
    const list = LISTS.find((one) => one.before.test(before) || one.after?.test(after));
    if (list !== undefined) to = firstFrom(from, list.separator);
  }
  const texts = characters.slice(from, to).map(({ text }) => text);
  const value = texts.join("");
  if (texts.includes(undefined) || value === "") return undefined;
  return { first: characters[from] as Character, after: characters[to] as Character, value };
}

function isInHereDocument(before: string): boolean {
  return [...before.matchAll(/<<-?\s*["']?(\w+).*\n/g)].some(
    ({ 1: end, index }) => !new RegExp(`\\n\\s*${end}\\n`).test(before.slice(index)),
  );
}
