// Finds credentials in text, for stored errors, the dashboard, alerts and the importers. The time
// is linear, because each repetition is bounded, cannot fail, or stops at its row's next label.

import { maskRanges } from "./known-values.ts";
import { isSecretParameter, KEY_KIND, PASS, PLAIN } from "./secret-names.ts";

/**
 * In a shell `script`, a secret is a whole word with its quotes, and `$name` is none. Other `text`
 * can be prose, or quote a command without its quotes.
 */
type Syntax = "script" | "text";

/** The range of a secret, and the name of its setting or its kind. */
export type Secret = { readonly name: string; readonly start: number; readonly end: number };

/** The secrets of a text, ordered by their start. Their ranges can overlap. */
export function findSecrets(text: string, syntax: Syntax): readonly Secret[] {
  const secrets: Secret[] = [];
  if (!MAY_MATCH.test(text)) return secrets;
  compiled[syntax] ??= rowsOf(syntax).map(([kind, label, value = WORD[syntax], flag = "i"]) => [
    kind,
    new RegExp(label, `dg${flag}`),
    new RegExp(`(?!${NO_SECRET[syntax]})(?:${value})`, "y"),
  ]);
  for (const [kind, label, value] of compiled[syntax]) {
    for (let match = label.exec(text); match !== null; match = label.exec(text)) {
      const { name = kind, parameter } = match.groups ?? {};
      if (parameter !== undefined && !isSecretParameter(parameter)) continue;
      const start = match.indices?.groups?.start?.[0] ?? label.lastIndex;
      value.lastIndex = start;
      const [found = ""] = value.exec(text) ?? [];
      if (/^["'\\]*$/.test(found)) continue;
      label.lastIndex = Math.max(label.lastIndex, value.lastIndex);
      // Masked JSON stays valid with its quotes.
      const quote = (syntax === "text" && /^\\?["']/.exec(found)?.[0]) || "";
      const end = value.lastIndex - (found.endsWith(quote) ? quote.length : 0);
      secrets.push({ name, start: start + quote.length, end });
    }
  }
  return secrets.sort((a, b) => a.start - b.start);
}

/** The text with `mask` in place of each secret. */
export const hideSecrets = (text: string, syntax: Syntax, mask = "***"): string =>
  maskRanges(text, findSecrets(text, syntax), mask);

/** Whether a value only turns something on or off, as in `USE_TOKEN=1`. */
export const isSwitch = (value: string): boolean => new RegExp(`^${SWITCH}$`, "i").test(value);

/** Whether a variable's name or value suggests a secret. */
export function isSecretVariable(name: string, value: string): boolean {
  if (isSwitch(value)) return false;
  const isPath = new RegExp(`^${PATH}`).test(value) && !/^[\w/+]{40}$/.test(value);
  // No shell reads a variable's value, so `$` begins a reference only before capitals or a bracket.
  const isReference = isPath || /^(?:\$(?:[{(]|[A-Z_\d]+$)|[`\0]|$)/.test(value);
  const isNamed = new RegExp(`${NAME_END.script}$`, "i").test(name);
  return (isNamed && !isReference) || findSecrets(value, "script").length > 0;
}

const compiled: Partial<Record<Syntax, readonly (readonly [string, RegExp, RegExp])[]>> = {};

const r = String.raw;
const SWITCH = "(?:[01]|true|false|yes|no|on|off)";
const PATH = r`["']?(?:~|\.\.?|/[a-z][a-z\d._-]*)/`;
/** The prefixes by which Stripe, GitHub, GitLab, Slack, OpenAI and Anthropic mark their secrets. */
const PREFIX =
  r`\b(?:[sr]k_(?:live|test)_|whsec_|ghp_|gh[ousr]_(?=[^\W_]{30})|github_pat_|glpat-|` +
  r`xox[abeprs]-|sk-(?:proj-|ant-|(?=[^\W_]{32})))`;
/** Most strings in data are single words, which need no search. */
const MAY_MATCH = /* @__PURE__ */ new RegExp(`[\\s:=/%]|${PREFIX}`);
/** The start of a generated value. */
const RANDOM = r`(?:(?=[^\W_]{8})(?:\d{1,80}[a-zA-Z]|[a-zA-Z]{1,80}\d)|[a-zA-Z\d+/]{24})`;
const SETTING =
  "passw(?:or)?d|passphrase|_pwd?|pwd(?!=/|$)|secret(?:_key_base)?|token|jwt|otp|credentials?|" +
  `(?:account|licen[cs]e|deploy|${KEY_KIND})[._-]?key`;
/** How the name of a secret setting ends. In text, `order_key=17` and `pass=12` are none. */
const NAME_END = {
  script: `(?:${SETTING}|(?<!by|com)pass|_key)`,
  text: r`(?:${SETTING}|(?!\bpass=\d{1,3},?(?!\S))${PASS})`,
};
const DOUBLE_QUOTED = r`"[^"\\\n]*(?:\\.[^"\\\n]*){0,9999}`;
/** In text, a bare word ends at the quote of an enclosing string, a closing tag or a next field. */
const WORD_END = r`\\?["'](?:[\s,;&)\]}>]|\\"|$)|</|[;&](?:[\s&]|$|amp;|[\w.%[\]-]{1,40}( Id)?=)`;
const WORD = {
  script: r`(?:${DOUBLE_QUOTED}"|'[^'\n]*'|\\(?!&\w+=).|[^\s"'\\;&|<>()]+){1,9999}`,
  text:
    r`${DOUBLE_QUOTED}"?|(?:'[^'\n]*'(?:\\{1,2}'|\\?"'\\?"|\w+)?){1,9999}|'.*|` +
    r`\\".*?(?:\\"|(?!.))|(?:\\ |[\w+/=-]+|(?!${WORD_END})\S){1,9999}`,
};
/** A value that is read from elsewhere, or that is missing or already masked. */
const NO_SECRET = {
  script: r`(?:['\\]?")?[$\x60]|["'\\]*(?:\$\{?SECRET_|\0)|${PATH}`,
  text:
    r`\\?["']?(?:\$[{(]|(?:~|\.\.?|/[a-z]{3,})/|\[omitted\]|\[redacted\]|\$[A-Z_]+@|(?!null, )` +
    r`(?:\$[A-Z_]+|\$\d|\?|<[\w -]{1,30}>|${SWITCH}|undefined|null|include|same-origin)` +
    r`[.,;)}]{0,3}(?:\\?["']|\\n|</|[\s&]|$))`,
};
/** After a colon, a plain word continues a sentence, as in "invalid token: expired". */
const NO_PROSE =
  r`(?:(?<![a-z;] (?:token|secret): )|(?=\\?["']?(?=[\w.~+/=-]{8})[\w.~+/=-]{0,80}\d))` +
  r`(?=\\?["']|${RANDOM}|(?![[{(<]|\d{1,5}\b)(?:(?<=\s)[\w.~/-]{0,80}[\d!@#$%^*+=]|` +
  r`(?<=(?:passw(?:or)?d|api.?key|\bx-[\w-]{1,40}): ?)[a-z]{0,80}[\d_!@+/-]))`;
/** Code and SQL have a name, a call or a parameter on the right of `=`. */
const NO_CODE = r`(?![ =>:@(]|\w{1,40}[=(]|"?[a-z_]{1,40}"?\.["a-z_]{2}|await |new )`;
/** An @ in a query does not end a URL's password. One with a slash is quoted as invalid. */
const URL_PASSWORD =
  r`(?:(?!\?[^\s/?@=]{1,100}=)[^\s/"]){1,9999}(?=@)|` +
  r`(?!\d+[/?#])(?:(?!//[^/:]{0,20}:)[^\s"@]){1,200}(?=@)`;
const READS_PASSWORD = r`\|[^;&|\n]{0,200}(?:--password-stdin|--passphrase-fd|sudo -S)`;
const NO_PORTS = r`(?![\d.:]{1,30}:\d{1,5}(?![^\s/]))`;
/** Programs whose short options have other meanings, as in `find /var/lib/mysql -print`. */
const OTHER_PROGRAM = r`\b(?:mkdir|ssh|scp|cp|find|ls) `;

/**
 * The `label` precedes the secret, which is a `WORD` by default. It can capture a `name` that
 * replaces the `kind`, a URL's `parameter`, or an earlier `start`. It ignores case without `flag`.
 */
type Row = readonly [kind: string, label: string, value?: string | undefined, flag?: ""];

function rowsOf(syntax: Syntax): readonly Row[] {
  const isText = syntax === "text";
  const inText = (condition: string): string => (isText ? condition : "");
  const nameStart = isText ? r`(?<!\$\{[\w-]{0,100})` : r`(?<![\w$-]|\$\{)(?!--no-)`;
  /** Looks back from a separator, which is faster than trying each name at each position. */
  const named = (separator: string, end = NAME_END[syntax]): string =>
    r`(?<=${nameStart}-{0,2}(?<name>(?!-)[\w-]{0,100}${end})${separator})` +
    inText(`(?<!(?:${PLAIN}|Unexpected token)${separator})`);
  const inCommand = isText
    ? r`(?! (?:\||&&)).`
    : r`[^;&|\n]|\s["'][^"';&|\n]{0,200}[;&|][^"'\n]{0,200}["']`;
  const option = (programs: string, label: string, value?: string): Row => {
    const program = r`\b(?:${programs})(?:\.exe)?["']?(?=\s)`;
    const rest = r`(?:(?!${program}|${OTHER_PROGRAM})(?:${inCommand})){0,2000}?\s`;
    const start = r`${program}(?<!${OTHER_PROGRAM}\S{1,99})${rest}`;
    return ["password", r`${start}${label}(?=[^\s-])${NO_PORTS}`, value, ""];
  };
  const noSentence = inText("(?!(?:[a-z]{1,3}|must|needs|requires|option|flag|argument|with) )");
  const rows: readonly Row[] = [
    ["", `=${named("=")}${inText("(?![=>])")}`],
    ["", r`:${named(r`(?:\\?["'])?:`)}${isText ? r`[ \t]*${NO_PROSE}` : r`\s*`}`],
    ["", r`--(?<![\w-]--)(?!no-)(?<name>[\w-]{0,100}${NAME_END[syntax]})\s+(?![\s-])${noSentence}`],
    ["password", r`\bsshpass\s+-p\s*`],
    option("keytool|jarsigner", r`-(?:src|dest)?(?:store|key)pass\s+`),
    option(r`(?:mysql|mariadb)[\w-]{0,20}`, "-p"),
    option("mongo(?:sh|dump|restore|export|import)?|(?:docker|podman) login", r`-p\s*`),
    option("(?:redis|valkey)-cli", r`-a\s+`),
    option("ldap(?:search|add|modify|delete)", r`-w\s+`),
    option("sqlcmd|mosquitto_[ps]ub|ipmitool|(?:un)?zip", r`-P\s+`),
    option("7z[ar]?|(?:un)?rar", "-h?p"),
    option("smbclient|lftp", r`-[uU]\s*["']?[^\s%,]{1,99}[%,]`),
    option("curl|(?<= --)next", r`(?:-[a-zA-Z]{0,9}u|--user)[\s=]*\\?["']?[^\s:"']{0,200}:`),
    option("curl", r`(?:-U|--proxy-user)[\s=]*\\?["']?[^\s:"']{0,200}:`),
    option("sqlplus|expdp|impdp|rman", r`\w{1,99}/`, r`[^\s@"']+`),
    ["password", r`\b(?:echo|printf %s)\s+(?:-n\s+)?(?=\S[^|;&\n]{0,200}${READS_PASSWORD})`],
    ["authorization", r`\bauthorization\W{1,4}(?:basic|bearer|token)\s+${inText(r`(?!token\b)`)}`],
    ["authorization", r`\bAuthorization: (?=[\w.~+/=-]{0,80}\d)`, r`[\w.~+/=-]{8,}`],
    ["authorization", r`\b[Bb]earer (?![A-Za-z][a-z]*[.,:]?(?:[\s"']|$))`, r`[\w.~+/=-]{8,}`, ""],
    ["key", r`[?&](?:key|auth|sig|[\w-]{0,20}signature|pwd?)=`],
    ["key", r`(?<start>)${PREFIX}(?=[\w-]{4})`, r`[\w-]+`, ""],
    // The URLs of webhooks and bots that have a secret in their path.
    ["token", r`hooks\.slack\.com/\w{1,20}/|api\.telegram\.org/bot|/bot(?=\d{1,20}(:|%3A)\S{8})`],
    ["token", r`(?:/api|discord\.com/api/v\d+)/webhooks/${inText(r`(?=\d|[\w/-]{20})`)}`],
    ["password", r`//(?<!///)[^\s/":?[]{0,200}:`, URL_PASSWORD],
    // A connection string of Go's MySQL driver, as in user:password@tcp(host)/db.
    ["password", r`@(tcp[46]?|unix)\((?<=\w:(?!//)(?<start>)[^\s"]{1,200}@\1\()`, r`.+?(?=@\w+\()`],
  ];
  // An importer extracts each match from a script, so these doubtful rows apply only to text.
  const guesses: readonly Row[] = [
    ["", `(?: = ?|= )${named(" ?= ?")}${NO_CODE}`],
    ["", r`:${named(r`\\?["']?:`, "(?:cookie|authorization)")} ?(?=\\?["'])`],
    ["", r`=${named("=", VARIABLE_KEY)}(?=\W{0,2}${RANDOM})`, WORD.text, ""],
    ["cookie", r`\bCookie: `, r`[\w.-]{1,200}=[^\n"']*`],
    // A token in place of a URL's user.
    ["token", r`//(?=[a-z_-]{0,80}\d)`, r`[\w.~%-]{20,}(?=(?::[^\s/@]{0,200})?@)`],
    // A URL's parameter, also inside an encoded URL. A short `code` is that of a country.
    ["key", r`([?&#;]|%3F|%26)(?<parameter>(?:(?!%3F|%26)[\w.%[\]-]){1,100}?)(=|%3D)`, QUERY_VALUE],
    ["code", r`(?:[?&#;]|%3F|%26)code(?:=|%3D)(?=[^\s&"#?;]{16})`, QUERY_VALUE],
    ["password", r`\b(?:PASSWORD|IDENTIFIED(?: WITH \w{1,40})? BY) (?=')`, undefined, ""],
    ["password", r`<(?:passw(?:or)?d|secret|api_?key)>`, "[^<]+"],
    // Drizzle lists the values of a failed query, without their columns.
    ["parameters", r`\bFailed query: (?=${IN_QUERY}${SECRET_COLUMN})${IN_QUERY}\nparams: `, ".+"],
    // The details of PostgreSQL. A failing row has every column, without its name.
    ["key", r`\bKey \([\w", ]{0,200}?${NAME_END.text}(?<!${PLAIN})\b[\w", ]{0,200}\)=\(`, PG_KEY],
    ["row", r`\bFailing row contains \(`, r`.+?(?=\)\.|(?!.))`],
  ];
  return isText ? [...rows, ...guesses] : rows;
}

const IN_QUERY = r`(?:(?!Failed query: |\nparams: )[^]){0,9999}?`;
const SECRET_COLUMN = r`(?:password|secret|token|api_?key)(?:_?hash)?["\x60]`;
const VARIABLE_KEY = "(?<!CACHE|S3|OBJECT|PUBLIC|IDEMPOTENCY)_KEY";
const QUERY_VALUE = r`[^\s&"#?;]+`;
const PG_KEY = r`.+?(?=\) (?:already|is|conflicts) |\)?\.?(?!.))`;
