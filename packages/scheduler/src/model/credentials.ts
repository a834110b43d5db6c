// Which parts of an error may be credentials. Neither a caught nor an uncaught error stores them.

export const OMITTED = "[omitted]";

const CREDENTIAL =
  "headers?|cookies?|authorization|passw(or)?d|secrets?|tokens?|credentials?|" +
  "(api|access|private).?keys?";
/** What can follow such a word in the name of the credential itself, as in `passwordHash`. */
const FORM = "value|string|text|data|json|raw|base64|hex|pem|hash|key|jar|confirm(ation)?|\\d+";
const CREDENTIAL_NAME = /* @__PURE__ */ new RegExp(`(${CREDENTIAL})([\\W_]?(${FORM}))*$`, "i");
/** A position in a list, or the identity of a request. */
const PLAIN_TOKEN =
  /(page|next|pagination|continuation|cursor|sync|delta|skip|idempotency).?token$/i;
/** The names of headers, such as X-Auth. */
const HEADER_NAME = /^x-.*\b(auth|key|session|signature|token)\b/i;
const REQUEST_NAME = /^(config|options|req|request)$/i;
const REQUEST_FIELDS = ["headers", "url", "uri", "method", "host", "hostname", "agent", "body"];
const PARAMETER_NAME = /^(.*[-_.])?(key|sig|hmac|auth|jwt|pass|pwd|appid|session|sid)$|signature$/i;

/** Whether the text of an uncaught error leaves the field out. No program acts on that text. */
export const isPrivateField = (name: string): boolean =>
  REQUEST_NAME.test(name) ||
  /^_|header|cookie|authoriz|passw|secret|token|credential|(api|access|private).?key/i.test(name) ||
  isCredentialName(name);

/** True for `accessToken`, and false for `authorizationId`, which only mentions a credential. */
export const isCredentialName = (name: string): boolean =>
  /^(auth|spawnargs)$/i.test(name) ||
  HEADER_NAME.test(name) ||
  (CREDENTIAL_NAME.test(name) && !PLAIN_TOKEN.test(name));

/** Whether the field holds a client's request, or the URL of one. */
export function isRequest(name: string, value: unknown): boolean {
  if (!REQUEST_NAME.test(name)) return false;
  if (typeof value === "string") return value.includes("/");
  return REQUEST_FIELDS.some((field) => field in Object(value));
}

/** Whether a short string may be a URL with credentials or a query, or a command with options. */
export const mayHoldSecret = (text: string): boolean => /\/\/.*@|\?.*=|\s-/.test(text);

/** The value of a field without the credentials of a URL, and without the options of a command. */
export function withoutSecrets(text: string, field: string): string {
  const masked = withoutUrlSecrets(text).replace(/\/\/[^\s/"]*@/g, `//${OMITTED}@`);
  return /(cmd|command)$/i.test(field) ? masked.replace(/ --?[a-z].*/is, ` ${OMITTED}`) : masked;
}

/** The message without the password of a URL, or the parameters that are credentials. */
export const withoutUrlSecrets = (message: string): string =>
  message
    .replace(/(?<=\/\/[^\s/":@]*:)[^\s/"]*(?=@)/g, OMITTED)
    .replace(/([?&#]([\w.-]+)=)([^\s&"#?]+)/g, (parameter, start, name, value) =>
      isSecretParameter(name, value) ? start + OMITTED : parameter,
    );

/** A long `code` is that of OAuth or of an Azure function, and a short one that of a country. */
const isSecretParameter = (name: string, value: string): boolean =>
  isCredentialName(name) || PARAMETER_NAME.test(name) || (name === "code" && value.length >= 16);
