// Which fields, and which parts of a text, are credentials. No error is stored with them, and the
// dashboard does not show them.

import { isPlainMap } from "@mesh/input";

export const OMITTED = "[omitted]";
/** What the dashboard shows in place of a value that is stored. */
export const REDACTED = "[redacted]";

const MENTIONS_CREDENTIAL =
  /header|cookie|authoriz|passw|secret|token|credential|(api|access|private).?key/i;
/** The words that make a key a secret. Most keys, such as `cacheKey`, only identify something. */
const KEY_KIND =
  "api|auth|access|private|secret|signing|encryption|master|hmac|ssh|service.?role|" +
  "stripe|openai|anthropic|sendgrid|mailgun|resend|twilio";
/** The short form of "password", as in `dbPass`. */
const PASS =
  "(?<!by|com|(?:boarding|season)[ _-]?|(?<![a-z])" +
  "(?:sur|tres|over|under|day|ski|first|second|last|single|multi|render|low|high|not|to)" +
  "[ _-]?)pass";
const CREDENTIAL =
  "cookies?|authorization|auth.?header|passw(or)?d|passphrase|secrets?|tokens?|credentials?|jwt|" +
  `otp(.?code)?|(app|${KEY_KIND}).?keys?`;
/** What can follow such a word in the name of the credential itself, as in `passwordHash`. */
const FORM =
  "value|string|text|data|json|raw|plain|base|hex|pem|hash|key|jar|header|confirm(ation)?|" +
  "live|test|prod|old|new|v?\\d";
const CREDENTIAL_NAME = /* @__PURE__ */ new RegExp(
  `(^auth|${PASS}|pwd|(${CREDENTIAL})([\\W_]?(${FORM}))*)$`,
  "i",
);
/** A position in a list, the identity of a request, a limit, or what is missing. */
const PLAIN_NAME = /* @__PURE__ */ new RegExp(
  "(page|next|pagination|continuation|cursor|sync|skip|sort|partition|idempotency).?(token|key)$|" +
    "^(missing|required|unknown|unexpected|max)[\\w-]{0,30}" +
    "(tokens|headers?|cookies|secrets|credentials|keys)$|rate-?limit-",
  "i",
);
/** A fact about a credential, as in `authorizationId`. */
const FACT_NAME = /(id|name|type|count|length)$/i;
/** The names of headers, such as X-Auth. */
const HEADER_NAME = /^x-.*\b(auth|key|session|signature|token)\b/i;
const REQUEST_NAME = /^(config|req|request|(request)?options)$/i;
const REQUEST_FIELDS = "headers url uri baseURL host hostname agent body variables key".split(" ");
const PARAMETER_NAME = /^(.*[-_.])?(key|sig|hmac|auth|appid|session(.?id)?|sid|assertion)$/i;

/** Judges by name and value: `hasPassword: true` and `inputTokens: 12` are no credentials. */
export function isCredential(name: string, value: unknown): boolean {
  if (value === undefined || value === null || value === "" || typeof value === "boolean")
    return false;
  if (typeof value === "number" && !/(passw(or)?d|pwd|secret|token|key|otp(.?code)?)$/i.test(name))
    return false;
  return isCredentialName(name);
}

/** True for `accessToken`, and false for `authorizationId`, which only mentions a credential. */
const isCredentialName = (name: string): boolean =>
  HEADER_NAME.test(name) ||
  // The name of an environment variable often ends in its purpose, as in GITHUB_TOKEN_CI.
  (/^[A-Z\d_]+$/.test(name) && mayNameCredential(name)) ||
  (CREDENTIAL_NAME.test(name) && !PLAIN_NAME.test(name));

const mayNameCredential = (name: string): boolean =>
  MENTIONS_CREDENTIAL.test(name) && !PLAIN_NAME.test(name) && !FACT_NAME.test(name);

/** Whether a field of an error holds a credential, or what a client has sent with one. */
export function isPrivateField(name: string, value: unknown): boolean {
  if (isCredential(name, value) || name === "spawnargs") return true;
  if (/headers?$/i.test(name)) return !PLAIN_NAME.test(name);
  if (!REQUEST_NAME.test(name)) return false;
  if (typeof value === "string") return value.includes("/");
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  return !isPlainMap(value) || REQUEST_FIELDS.some((field) => field in value);
}

/** The text of an uncaught error also omits a doubtful field, because no replay depends on it. */
export const mayBePrivateField = (name: string, value: unknown): boolean =>
  name.startsWith("_") ||
  REQUEST_NAME.test(name) ||
  isPrivateField(name, value) ||
  (typeof value !== "number" && typeof value !== "boolean" && mayNameCredential(name));

/** Whether a short string may be a URL with credentials or a query, or a command with options. */
export const mayHoldSecret = (text: string): boolean => /\/\/.*@|\?.*=|\s-/.test(text);

/** The name of a setting that holds a credential. `max_tokens`, `key` and `pass=12` are none. */
const SETTING_WORD =
  `passw(?:or)?d|passphrase|pwd|secret|token|jwt|otp|(?:account|${KEY_KIND}).?key|` +
  `${PASS}(?!=(?:\\d{1,3}|true|false),?(?!\\S))`;
const SETTING = `(?<name>[\\w-]{0,60}(?:${SETTING_WORD}))`;
/** A field with a quoted value, which can also be a header. */
const FIELD = `(?<name>[\\w-]{0,60}(?:${SETTING_WORD}|cookie|authorization))`;
const QUOTED = `"(?:[^"\\\\\\n]|\\\\.)+"?|'(?:[^'\\\\\\n]|\\\\.)+'?`;
/** Tells a secret from the next word of a sentence. */
const NO_WORD = `(?![A-Za-z][a-z]*[.,:]?(?:\\s|$))`;
/** The prefixes by which Stripe, GitHub, GitLab, Slack, OpenAI and Anthropic mark their secrets. */
const SECRET_PREFIX =
  "\\b(?:[sr]k_(?:live|test)_|whsec_|ghp_|gh[ousr]_(?=[^\\W_]{30})|github_pat_|glpat-|" +
  "xox[abeprs]-|sk-(?:proj-|ant-|(?=[^\\W_]{32})))";
const MAY_MATCH = /* @__PURE__ */ new RegExp(`[ :=]|${SECRET_PREFIX}`);

/** Each form is the text before a secret, and the secret. Neither has a numbered group. */
const FORMS = /* @__PURE__ */ [
  // A URL's password. One with a slash makes the URL invalid, so that an error quotes it.
  // An @ in the query, after a host or port, does not end a password.
  [
    `(?<!/)//[^\\s/":?[]{0,200}:`,
    `(?:(?!\\?[^\\s/?@=]{1,100}=)[^\\s/"]){1,10000}(?=@)|(?!\\d+[/?#])[^\\s"@]{1,200}(?=@)`,
  ],
  // A connection string of Go's MySQL driver, as in user:password@tcp(host)/db.
  ["\\w:(?!//)", `[^\\s"]{1,200}?(?=@(?:tcp[46]?|unix)\\()`],
  // The URLs of Slack, Discord and Telegram that have a secret in their path.
  ["hooks\\.slack\\.com/\\w{1,20}/", "[\\w/-]+"],
  ["discord(?:app)?\\.com/api/(?:v\\d+/)?webhooks/\\d+/|/bot\\d+(?::|%3A)", "[\\w-]{8,}"],
  // A token in place of a URL's user.
  ["//", `[\\w.~%-]{20,}(?=(?::|:\\[\\w+\\])?@)`],
  [`(?<![\\w-])${SETTING} ?= ?`, `${QUOTED}|[^\\s"';&]+`],
  [`(?<![\\w-])--${SETTING} `, `${QUOTED}|[^\\s-]\\S{3,}`],
  [`(?<=^|[{,\\n])[ \\t]{0,40}["']?${FIELD}["']?: ?`, QUOTED],
  // JSON inside JSON, a header, and a line of YAML.
  [`\\\\"${FIELD}\\\\": ?\\\\"`, `[^"\\\\\\n]+`],
  [`(?<![\\w-]|Unexpected )${SETTING}: `, `(?=[\\w.~+/=-]{0,80}\\d)[^\\s"',;]{8,}`],
  ["\\bCookie: ", `[\\w.-]+=[^\\n"']*`],
  ["\\b[Bb]earer |\\bAuthorization\\W{1,4}(?:Basic|Token) ", `${NO_WORD}[\\w.~+/=-]{8,}`, "g"],
  ["\\bAuthorization: ", `(?=[\\w.~+/=-]{0,80}\\d)[\\w.~+/=-]{8,}`],
  // The short options with which common clients take a password.
  ["(?:mysql|mariadb).{0,500}? -p|redis-cli.{0,500}? -a ", "\\S+", "g"],
  ["curl.{0,500}? (?:-u|--user) \\S{0,200}?:", "\\S+", "g"],
  // The details of PostgreSQL. A failing row has every column, without its name.
  [`\\bKey \\((?:[\\w", ]{0,200}, )?"?${SETTING}\\b[\\w", ]{0,200}\\)=\\(`, ".{1,2000}(?=\\))"],
  ["\\bFailing row contains \\(", ".+?(?=\\)\\.|$)", "gm"],
  [SECRET_PREFIX, "[\\w-]{4,}", "g"],
].map(
  ([start, secret, flags = "gi"]) => new RegExp(`(?<start>${start})(?<secret>${secret})`, flags),
);
const PARAMETER = /([?&#;]([\w.%[\]-]{1,100})=)([^\s&"#?;]+)/g;
/** Matches a value that is missing, or already masked. */
const NO_SECRET = /^["']?((undefined|null)(?![\w-]|, )|\[omitted\]|\[redacted\])/;

/** Replaces each credential in a text with `mask`. */
export function withoutCredentials(text: string, mask = OMITTED): string {
  if (!MAY_MATCH.test(text)) return text;
  const maskForm = (whole: string, ...match: unknown[]): string => {
    const { start, secret = "", name = "" } = match.at(-1) as Record<string, string>;
    if (PLAIN_NAME.test(name) || NO_SECRET.test(secret)) return whole;
    const quote = /^["']/.exec(secret)?.[0] ?? "";
    return start + quote + mask + quote;
  };
  return FORMS.reduce((masked, form) => masked.replace(form, maskForm), text).replace(
    PARAMETER,
    (whole, start, name, value) => (isSecretParameter(name, value) ? start + mask : whole),
  );
}

function isSecretParameter(key: string, value: string): boolean {
  const name = key.replace(/(\]|%5D)$/i, "");
  if (NO_SECRET.test(value)) return false;
  if (isCredentialName(name) || /signature$/i.test(name)) return true;
  if (PARAMETER_NAME.test(name) && !PLAIN_NAME.test(name)) return true;
  // A long `code` is that of OAuth or of an Azure function, and a short one that of a country.
  if (name === "code") return value.length >= 16;
  // The value can be an encoded URL with parameters of its own.
  const inner = value.replace(/%3F|%26/gi, "&").replace(/%3D/gi, "=");
  return inner !== value && withoutCredentials(inner) !== inner;
}
