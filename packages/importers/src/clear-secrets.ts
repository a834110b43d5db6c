// Passwords that stand in commands and settings in clear text. Where one begins and ends is a
// guess that rather hides too much.
import type { Manifest } from "@mesh/declaration";
import type { Entry } from "./entry.ts";
import { plainName } from "./names.ts";

const WORDS =
  "(?:password|passwd|passphrase|(?<!by|com)pass|_pwd?|secret|token|credentials?|_key" +
  "|(?:api|access|private|secret)-?key|secret_key_base)";
const SECRET_NAME = new RegExp(`${WORDS}$`, "i");

/** A word as a shell reads it: quoted parts can have spaces. It ends with its line. */
const VALUE = String.raw`((?:"(?:\\.|[^"\\\n])*"|'[^'\n]*'|\\.|[^\s"'\\;&|<>()])+)`;
/** More of the same command. */
const MORE = String.raw`[^;&|\n]{0,500}?\s`;

/** What stands before a secret, and how it is called if it has no name there. */
const PLACES: readonly (readonly [before: string, name?: string])[] = [
  // NAME=value, --name=value, name: value, "name": "value"
  [String.raw`(?<![\w$-]|\$\{)(?!--no-)([\w-]{0,100}${WORDS})(?:=|["']?:\s*)`],
  [String.raw`(?<!\S)--(?!no-)([\w-]{0,100}${WORDS})\s+(?=[^\s-])`],
  [String.raw`\b(?:mysql|mariadb)${MORE}-p`, "password"],
  [String.raw`\bsshpass\s+-p\s*`, "password"],
  [String.raw`\bcurl${MORE}(?:-u|--user)[\s=]*["']?[^\s:"']+:`, "password"],
  [String.raw`\bauthorization:\s*(?:basic|bearer)\s+`, "authorization"],
];
const PATTERNS = PLACES.map(([before, name]) => {
  const isNamed = name === undefined;
  return { name, find: new RegExp(`(${before})${isNamed ? "" : "()"}${VALUE}`, "gi") };
});
const IN_ADDRESS = /(:\/\/[^\s:/@"']*:)()([^\s/@"']+)(?=@)/g;

/** What is read from somewhere else is no secret itself: `$TOKEN`, `$(cat …)`, a path. */
const isElsewhere = (value: string): boolean =>
  /^"?[$`]|^["']?(?:~|\.\.?|\/[a-z][a-z\d._-]*)\/|^["']*$/.test(value);

/** The text with `***` (or what `hide` makes of them) for its secrets, and their names. */
export function hideSecrets(
  text: string,
  hide: (value: string) => string = () => "***",
): { readonly text: string; readonly names: readonly string[] } {
  const names = new Set<string>();
  let shown = text;
  for (const { find, name } of [...PATTERNS, { find: IN_ADDRESS, name: "password" }]) {
    shown = shown.replace(find, (all, before: string, own: string, value: string) => {
      if (isElsewhere(value)) return all;
      names.add(name ?? own.replace(/^-+/, ""));
      return `${before}${hide(value)}`;
    });
  }
  return { text: shown, names: [...names] };
}

/** Whether a variable's name or value suggests a secret. A switch such as `USE_TOKEN=1` is none. */
export function isSecretVariable(name: string, value: string): boolean {
  if (/^(?:[01]|true|false|yes|no|on|off)$/i.test(value)) return false;
  return (SECRET_NAME.test(name) && !isElsewhere(value)) || hideSecrets(value).names.length > 0;
}

/** A quoted source without these values, and without what else looks like a secret. */
export function hideValues(text: string, values: readonly string[]): string {
  const long = values.filter(({ length }) => length >= 4);
  return hideSecrets(long.reduce((rest, value) => rest.replaceAll(value, "***"), text)).text;
}

/** The entry with no secret in its comments, but with a note about those that its work has. */
export function withoutSecrets(entry: Entry): Entry {
  const found = entry.manifests.slice(0, 1).flatMap(secretsOf);
  const values = found.flatMap(({ value }) => value ?? []);
  const original = entry.original.map((text) => hideValues(text, values));
  const secrets = [...new Set(found.map(({ name }) => name))];
  // Notes name variables but never quote their values, so masking could only garble advice.
  const notes = [...entry.notes];
  if (secrets.length > 0) notes.push(`it has ${secretAdvice(secrets)}`);
  return { ...entry, original, notes, secrets };
}

/** Names what was found and says what to do with it, in several lines. */
export function secretAdvice(names: readonly string[]): string {
  const secret = plainName(names[0] ?? "");
  const env = (names[0] ?? "").toUpperCase().replaceAll("-", "_");
  return [
    `what looks like a secret (${names.join(", ")}): keep it out of the file`,
    `with mesh secret set ${secret}, and secrets: [{name: ${secret}, env: ${env}}]:`,
    "see docs/fleet/containers.md#secrets",
  ].join("\n");
}

function secretsOf(manifest: Manifest): readonly { name: string; value?: string }[] {
  if (manifest.kind === "Module") return [];
  const { command = [], environment = {} } =
    manifest.kind === "CronJob" ? manifest.jobTemplate : manifest;
  const set = Object.entries(environment).filter(([name, value]) => isSecretVariable(name, value));
  return [
    ...set.map(([name, value]) => ({ name, value })),
    ...hideSecrets(command.join(" ")).names.map((name) => ({ name })),
  ];
}
