// Which names of fields, variables and parameters denote a credential.

/** The words that make a key a secret. Most keys, such as `cacheKey`, only identify something. */
export const KEY_KIND =
  "api|auth|access|private|secret|signing|encryption|master|hmac|ssh|service.?role|" +
  "stripe|openai|anthropic|sendgrid|mailgun|resend|twilio";
/** The short form of "password", as in `dbPass`. */
export const PASS =
  "pass(?<!(?:by|com|(?:boarding|season)[ _-]?|(?<![a-z])" +
  "(?:sur|tres|over|under|day|ski|first|second|last|single|multi|render|low|high|not|to)" +
  "[ _-]?)pass)";
/** The end of a name for a position in a list, the identity of a request, or what is missing. */
export const PLAIN =
  "(?:page|next|pagination|continuation|cursor|sync|skip|sort|partition|idempotency)" +
  ".?(?:token|key)|\\b(?:missing|required|unknown|unexpected|max)[\\w-]{0,30}" +
  "(?:tokens|headers?|cookies|secrets|credentials|keys)";

const CREDENTIAL =
  "cookies?|authorization|auth.?header|passw(or)?d|passphrase|secrets?|tokens?|credentials?|jwt|" +
  `otp(.?code)?|(app|${KEY_KIND}).?keys?`;
/** What can follow such a word in the name of the credential itself, as in `passwordHash`. */
const FORM =
  "value|string|text|data|json|raw|plain|base|hex|pem|hash|key|jar|header|confirm(ation)?|" +
  "live|test|prod|old|new|v?\\d";
const CREDENTIAL_NAME = /* @__PURE__ */ new RegExp(
  `(^auth|${PASS}|pwd|(${CREDENTIAL})([\\W_]?(${FORM})){0,8})$`,
  "i",
);
const PLAIN_NAME = /* @__PURE__ */ new RegExp(`(?:${PLAIN})$|rate-?limit-`, "i");

/** True for `accessToken`, and false for `authorizationId`, which only mentions a credential. */
export const isCredentialName = (name: string): boolean =>
  /^x-.*\b(auth|key|session|signature|token)\b/i.test(name) ||
  // The name of an environment variable often ends in its purpose, as in GITHUB_TOKEN_CI.
  (/^[A-Z\d_]+$/.test(name) && mentionsCredential(name)) ||
  (CREDENTIAL_NAME.test(name) && !PLAIN_NAME.test(name));

/** True for `tokenOfUser`, and false for a fact about a credential, such as `tokenType`. */
export const mentionsCredential = (name: string): boolean =>
  /header|cookie|authoriz|passw|secret|token|credential|(api|access|private).?key/i.test(name) &&
  !/(id|name|type|count|length)$/i.test(name) &&
  !PLAIN_NAME.test(name);

/** In a URL's query, a bare `key` or `sig` is a credential too. */
export function isSecretParameter(parameter: string): boolean {
  const name = parameter.replace(/(\]|%5D)$/i, "");
  const isKey = /((^|[-_.])(key|sig|hmac|auth|appid|session(.?id)?|sid|assertion)|signature)$/i;
  return isKey.test(name) ? !PLAIN_NAME.test(name) : isCredentialName(name);
}
