// Which parts of an error may be credentials. Neither a caught nor an uncaught error stores them.

import { isPlainMap } from "@mesh/input";

export const OMITTED = "[omitted]";

const MENTIONS_CREDENTIAL =
  /header|cookie|authoriz|passw|secret|token|credential|(api|access|private).?key/i;
const CREDENTIAL =
  "headers?|cookies?|authorization|passw(or)?d|passphrase|secrets?|tokens?|credentials?|" +
  "(api|app|auth|access|private).?keys?";
/** What can follow such a word in the name of the credential itself, as in `passwordHash`. */
const FORM =
  "value|string|text|data|json|raw|plain|base|hex|pem|hash|key|jar|confirm(ation)?|" +
  "live|test|prod|old|new|v?\\d";
const CREDENTIAL_NAME = /* @__PURE__ */ new RegExp(`(${CREDENTIAL})([\\W_]?(${FORM}))*$`, "i");
/** A position in a list, or the identity of a request. */
const PLAIN_NAME =
  /(page|next|pagination|continuation|cursor|sync|skip|sort|partition|idempotency).?(token|key)$/i;
/** The names of headers, such as X-Auth. */
const HEADER_NAME = /^x-.*\b(auth|key|session|signature|token)\b/i;
const REQUEST_NAME = /^(config|req|request|(request)?options)$/i;
const REQUEST_FIELDS = "headers url uri baseURL host hostname agent body variables key".split(" ");
const PARAMETER_NAME = /^(.*[-_.])?(key|sig|hmac|auth|jwt|appid|session(.?id)?|sid|assertion)$/i;

/** Whether the text of an uncaught error leaves the field out. No program acts on that text. */
export const isPrivateField = (name: string): boolean =>
  name.startsWith("_") ||
  REQUEST_NAME.test(name) ||
  MENTIONS_CREDENTIAL.test(name) ||
  isCredentialName(name);

/** True for `accessToken`, and false for `authorizationId`, which only mentions a credential. */
export const isCredentialName = (name: string): boolean =>
  /^(auth|pass|pwd|spawnargs)$/i.test(name) ||
  HEADER_NAME.test(name) ||
  // The name of an environment variable often ends in its purpose, as in GITHUB_TOKEN_CI.
  (/^[A-Z\d_]+$/.test(name) && MENTIONS_CREDENTIAL.test(name)) ||
  (CREDENTIAL_NAME.test(name) && !PLAIN_NAME.test(name));

/** Whether the field holds a client's request or its options, or the URL of a request. */
export function isRequest(name: string, value: unknown): boolean {
  if (!REQUEST_NAME.test(name)) return false;
  if (typeof value === "string") return value.includes("/");
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  return !isPlainMap(value) || REQUEST_FIELDS.some((field) => field in value);
}

/** Whether a short string may be a URL with credentials or a query, or a command with options. */
export const mayHoldSecret = (text: string): boolean => /\/\/.*@|\?.*=|\s-/.test(text);

/** The value of a field without the credentials of a URL, and without the options of a command. */
export function redactErrorField(text: string, field: string): string {
  const masked = withoutCredentials(text).replace(/\/\/[^\s/"]*@/g, `//${OMITTED}@`);
  const isCommand = /cmd|command|shortMessage/i.test(field);
  return isCommand ? masked.replace(/ --?[a-z].*/is, ` ${OMITTED}`) : masked;
}

/** The name of a setting that holds a credential. `max_tokens` and `key` are none. */
const SETTING =
  "([\\w-]{0,60}(?:passw(?:or)?d|passphrase|pwd|secret|token|" +
  "(?:api|auth|access|account|private|secret).?key))";
const QUOTED = `"(?:[^"\\\\\\n]|\\\\.)+"?|'(?:[^'\\\\\\n]|\\\\.)+'?`;
/** `name=value` of a connection string or a command, `--name value`, and `{ name: "value" }`. */
const SETTINGS = /* @__PURE__ */ [
  `((?<![\\w-])${SETTING} ?= ?)(${QUOTED}|[^\\s"';&]+)`,
  `((?<![\\w-])--${SETTING} )(${QUOTED}|[^\\s-]\\S{3,})`,
  `((?<=^|[{,\\n])[ \\t]{0,40}["']?${SETTING}["']?: ?)(${QUOTED})`,
].map((source) => new RegExp(source, "gi"));
/** The short options with which common clients take a password. */
const CLIENT_PASSWORD =
  /((?:mysql|mariadb).{0,500}? -p|redis-cli.{0,500}? -a |curl.{0,500}? (?:-u|--user) \S*?:)\S+/g;
const AUTHORIZATION = /(\bBearer |\bAuthorization\W{1,4}(?:Basic|Token) )([\w.~+/=-]{8,})/gi;

/** Masks the credentials in the text of any error that is stored. */
export function withoutCredentials(text: string): string {
  return SETTINGS.reduce(
    (masked, setting) => masked.replace(setting, maskSetting),
    withoutUrlSecrets(text).replace(CLIENT_PASSWORD, `$1${OMITTED}`),
  ).replace(AUTHORIZATION, (whole, start, value) =>
    /^[A-Z]?[a-z]+\.?$/.test(value) ? whole : start + OMITTED,
  );
}

function maskSetting(whole: string, start: string, name: string, value: string): string {
  if (PLAIN_NAME.test(name) || /^(undefined\b|null\b|\[omitted\])/.test(value)) return whole;
  const quote = /^["']/.exec(value)?.[0] ?? "";
  return start + quote + OMITTED + quote;
}

/** The message without the password of a URL, or the parameters that are credentials. */
const withoutUrlSecrets = (message: string): string =>
  message
    .replace(/(?<=\/\/[^\s/":@]*:)[^\s/"]*(?=@)/g, OMITTED)
    .replace(/([?&#;]([\w.%[\]-]{1,100})=)([^\s&"#?;]+)/g, (parameter, start, name, value) =>
      isSecretParameter(name.replace(/(\]|%5D)$/i, ""), value) ? start + OMITTED : parameter,
    );

function isSecretParameter(name: string, value: string): boolean {
  if (isCredentialName(name) || /signature$/i.test(name)) return true;
  if (PARAMETER_NAME.test(name) && !PLAIN_NAME.test(name)) return true;
  // A long `code` is that of OAuth or of an Azure function, and a short one that of a country.
  if (name === "code") return value.length >= 16;
  // The value can be an encoded URL with parameters of its own.
  const inner = value.replace(/%3F|%26/gi, "&").replace(/%3D/gi, "=");
  return inner !== value && withoutUrlSecrets(inner) !== inner;
}
