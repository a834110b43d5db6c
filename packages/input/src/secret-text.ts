// Passwords that stand in commands and settings in clear text. Where one begins and ends is a
// guess that rather hides too much.

const WORDS =
  "(?:password|passwd|passphrase|(?<!by|com)pass|_pwd?|secret|token|credentials?|_key" +
  "|(?:api|access|private|secret)-?key|secret_key_base)";

/** The text with `***` (or what `hide` makes of them) for its secrets, and their names. */
export function hideSecrets(
  text: string,
  hide: (value: string, before: string) => string = () => "***",
): { readonly text: string; readonly names: readonly string[] } {
  const names = new Set<string>();
  let shown = text;
  for (const { find, name } of patterns()) {
    shown = shown.replace(find, (all, before: string, own: string, value: string) => {
      if (isElsewhere(value)) return all;
      names.add(name ?? own.replace(/^-+/, ""));
      return `${before}${hide(value, before)}`;
    });
  }
  return { text: shown, names: [...names] };
}

/** Where a text has secrets, from its start. A switch such as `use_token=1` is none. */
export function findSecrets(
  text: string,
): readonly { readonly name: string; readonly at: number; readonly value: string }[] {
  const found = patterns().flatMap(({ find, name }) =>
    [...text.matchAll(find)].map(({ 1: before = "", 2: own = "", 3: value = "", index }) => {
      return { name: name ?? own.replace(/^-+/, ""), at: index + before.length, value };
    }),
  );
  const secrets = found.filter(({ value }) => !isElsewhere(value) && !SWITCH.test(value));
  return secrets.sort((a, b) => a.at - b.at);
}

const SWITCH = /^(?:[01]|true|false|yes|no|on|off)$/i;

/** Whether a variable's name or value suggests a secret. A switch such as `USE_TOKEN=1` is none. */
export function isSecretVariable(name: string, value: string): boolean {
  if (SWITCH.test(value)) return false;
  const hasSecretName = new RegExp(`${WORDS}$`, "i").test(name);
  return (hasSecretName && !isElsewhere(value)) || hideSecrets(value).names.length > 0;
}

/** What is read from somewhere else is no secret itself: `$TOKEN`, `$(cat …)`, a path. */
const isElsewhere = (value: string): boolean =>
  /^(?:['\\]?")?[$`]|^["'\\]*(?:\$\{?SECRET_|\0|$)/.test(value) ||
  /^["']?(?:~|\.\.?|\/[a-z][a-z\d._-]*)\//.test(value);

/** The short option that precedes a password, by program. */
const PASSWORD_OPTIONS: Readonly<Record<string, string>> = {
  "mongo(?:sh|dump|restore|export|import)?|(?:docker|podman) login": "-p\\s*",
  "(?:redis|valkey)-cli": "-a\\s+",
  "ldap(?:search|add|modify|delete)": "-w\\s+",
  "sqlcmd|mosquitto_[ps]ub|ipmitool|(?:un)?zip": "-P\\s+",
  "7z[ar]?|(?:un)?rar": "-p",
  "smbclient|lftp": "-U\\s*[\"']?[^\\s%,]+[%,]",
};

/** Each finds what precedes a secret, its name if it has one there, and the secret. */
function patterns(): readonly { readonly find: RegExp; readonly name?: string | undefined }[] {
  /** A word as a shell reads it: quoted parts can have spaces. It ends with its line. */
  const value = String.raw`((?:"(?:\\.|[^"\\\n])*"|'[^'\n]*'|\\.|[^\s"'\\;&|<>()])+)`;
  /** More of the same command. */
  const more = String.raw`[^;&|\n]{0,500}?\s`;
  const places: readonly (readonly [before: string, name?: string])[] = [
    // NAME=value, --name=value, name: value, "name": "value"
    [String.raw`(?<![\w$-]|\$\{)(?!--no-)([\w-]{0,100}${WORDS})(?:=|["']?:\s*)`],
    [String.raw`(?<!\S)--(?!no-)([\w-]{0,100}${WORDS})\s+(?=[^\s-])`],
    [String.raw`\b(?:mysql|mariadb)${more}-p`, "password"],
    [String.raw`\bsshpass\s+-p\s*`, "password"],
    ...Object.entries(PASSWORD_OPTIONS).map(([programs, option]): [string, string] => [
      String.raw`\b(?:${programs})(?=\s)${more}${option}(?=[^\s-])`,
      "password",
    ]),
    [String.raw`\bcurl${more}(?:-[a-z]*u|--user)[\s=]*["']?[^\s:"']+:`, "password"],
    [String.raw`\bauthorization:\s*(?:basic|bearer|token)\s+`, "authorization"],
    ["[?&](?:key|auth|sig|signature|pwd?)=", "key"],
    [String.raw`(?:hooks\.slack\.com/services/|/api/webhooks/|api\.telegram\.org/bot)`, "token"],
  ];
  return [
    ...places.map(([before, name]) => {
      const isNamed = name === undefined;
      return { name, find: new RegExp(`(${before})${isNamed ? "" : "()"}${value}`, "gi") };
    }),
    { name: "password", find: /(:\/\/[^\s:/@"']*:)()([^\s/@"']+)(?=@)/g },
  ];
}
