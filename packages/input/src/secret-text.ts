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
  const secrets: { name: string; at: number; value: string }[] = [];
  for (const { find, name } of patterns()) {
    for (let match = find.exec(text); match !== null; match = find.exec(text)) {
      const [, before = "", own = "", value = ""] = match;
      const at = match.index + before.length;
      // A value can reach too far, and so cover the next secret.
      find.lastIndex = at + 1;
      if (isElsewhere(value) || SWITCH.test(value)) continue;
      secrets.push({ name: name ?? own.replace(/^-+/, ""), at, value });
    }
  }
  return secrets.sort((a, b) => a.at - b.at);
}

const SWITCH = /^(?:[01]|true|false|yes|no|on|off)$/i;

/** Whether a variable's name or value suggests a secret. A switch such as `USE_TOKEN=1` is none. */
export function isSecretVariable(name: string, value: string): boolean {
  if (SWITCH.test(value)) return false;
  // No shell reads a variable's value, so `$` begins a reference only before capitals or a bracket.
  const isPath = PATH.test(value) && !/^[\w/+]{40}$/.test(value);
  const isReference = isPath || /^(?:\$(?:[{(]|[A-Z_\d]+$)|[`\0]|$)/.test(value);
  return (SECRET_NAME.test(name) && !isReference) || hideSecrets(value).names.length > 0;
}

const SECRET_NAME = /* @__PURE__ */ new RegExp(`${WORDS}$`, "i");
const PATH = /^["']?(?:~|\.\.?|\/[a-z][a-z\d._-]*)\//;

/** What a shell reads from somewhere else is no secret itself: `$TOKEN`, `$(cat …)`, a path. */
const isElsewhere = (value: string): boolean =>
  /^(?:['\\]?")?[$`]|^["'\\]*(?:\$\{?SECRET_|\0|$)/.test(value) || PATH.test(value);

/** The short option that precedes a password, by program. */
const PASSWORD_OPTIONS: Readonly<Record<string, string>> = {
  "mysql\\w*|mariadb[\\w-]*": "-p",
  "mongo(?:sh|dump|restore|export|import)?|(?:docker|podman) login": "-p\\s*",
  "(?:redis|valkey)-cli": "-a\\s+",
  "ldap(?:search|add|modify|delete)": "-w\\s+",
  "sqlcmd|mosquitto_[ps]ub|ipmitool|(?:un)?zip": "-P\\s+",
  "7z[ar]?|(?:un)?rar": "-h?p",
  "smbclient|lftp": "-[uU]\\s*[\"']?[^\\s%,]+[%,]",
};

/** The start of a command that reads a password from its standard input. */
const READS_PASSWORD = "[^;&|\\n]{0,200}(?:--password-stdin|--passphrase-fd|sudo -S)";

type Pattern = { readonly find: RegExp; readonly name?: string | undefined };
let compiled: readonly Pattern[] | undefined;

/** Each finds what precedes a secret, its name if it has one there, and the secret. */
function patterns(): readonly Pattern[] {
  if (compiled !== undefined) return compiled;
  /** A word as a shell reads it: quoted parts can have spaces. It ends at a URL's next field. */
  const value = String.raw`((?:"(?:\\.|[^"\\\n])*"|'[^'\n]*'|\\(?!&\w+=).|[^\s"'\\;&|<>()])+)`;
  /** More of the same command. */
  const more = String.raw`[^;&|\n]{0,500}?\s`;
  const after = (before: string, name?: string, flags = "gi"): Pattern => {
    return { name, find: new RegExp(`(${before})${name ? "()" : ""}${value}`, flags) };
  };
  compiled = [
    // NAME=value, --name=value, name: value, "name": "value"
    after(String.raw`(?<![\w$-]|\$\{)(?!--no-)([\w-]{0,100}${WORDS})(?:=|(?:\\?["'])?:\s*)`),
    after(String.raw`(?<!\S)--(?!no-)([\w-]{0,100}${WORDS})\s+(?=[^\s-])`),
    after(String.raw`\bsshpass\s+-p\s*`, "password"),
    ...Object.entries(PASSWORD_OPTIONS).map(([programs, option]) =>
      after(String.raw`\b(?:${programs})(?=\s)${more}${option}(?=[^\s-])`, "password", "g"),
    ),
    after(
      String.raw`\s(?:-[a-z]*u|--(?:proxy-)?user)(?<=\bcurl[^;&|\n]{0,500})[\s=]*["']?[^\s:"']+:`,
      "password",
    ),
    after(
      String.raw`\b(?:echo|printf %s)\s+(?:-n\s+)?(?=[^|;&\n]{1,200}\|${READS_PASSWORD})`,
      "password",
    ),
    {
      name: "password",
      find: /(\b(?:sqlplus|expdp|impdp|rman)\s(?:[^;&|\n]{0,200}?\s)?\w+\/)()([^\s@"']+)/g,
    },
    after(String.raw`\bauthorization:\s*(?:basic|bearer|token)\s+`, "authorization"),
    after("[?&](?:key|auth|sig|signature|pwd?)=", "key"),
    after(String.raw`hooks\.slack\.com/services/|/api/webhooks/|api\.telegram\.org/bot`, "token"),
    { name: "password", find: /(:\/\/[^\s:/@"']*:)()([^\s/"']+)(?=@)/g },
  ];
  return compiled;
}
