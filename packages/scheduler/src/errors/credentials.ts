// Which fields of an error or of a Job's data are credentials. No error is stored with them, and
// the dashboard does not show them.

import { hideSecrets, isCredentialName, isPlainMap, mentionsCredential } from "@mesh/input";

export const OMITTED = "[omitted]";
/** What the dashboard shows in place of a value that is stored. */
export const REDACTED = "[redacted]";

/** Replaces each credential in a text with `mask`. */
export const withoutCredentials = (text: string, mask: string = OMITTED): string =>
  hideSecrets(text, "text", mask);

/** Judges by name and value: `hasPassword: true` and `inputTokens: 12` are no credentials. */
export function isCredential(name: string, value: unknown): boolean {
  if (value === undefined || value === null || value === "" || typeof value === "boolean")
    return false;
  if (typeof value === "number" && !/(passw(or)?d|pwd|secret|token|key|otp(.?code)?)$/i.test(name))
    return false;
  return isCredentialName(name);
}

/** The credential names that mean nothing else, unlike a parser's `token` or a bus `pass`. */
const CERTAIN_NAME =
  /passw|passphrase|pwd|.pass$|otp|key|.secret$|(access|refresh|api|auth|session).?token$/i;
/** What a validator says about a field of such a name. */
const COMPLAINT = /^is |\b(must|too|not)[ _]|required|invalid|missing/i;
const SENTENCE = /^[\p{L}\s_.,'-]*(\d+ [\p{L}\s.]+)?$/u;
const isComplaint = (text: string): boolean => SENTENCE.test(text) && COMPLAINT.test(text);

/**
 * Whether a string in an error is a credential. `names` are the fields that lead to it. A name
 * alone does not tell, because programs branch on a parser's `token` and on `errors.password`.
 */
export function isCredentialValue(names: readonly string[], text: string): boolean {
  const [name = "", owner = ""] = names.slice(-2).toReversed();
  if (text === "") return false;
  if (isCredentialName(name) && (CERTAIN_NAME.test(name) || owner === "auth"))
    return /errors$/i.test(owner) ? looksGenerated(text) : !isComplaint(text.slice(0, 200));
  const isPart = isCredentialName(owner) && !/(id|name|type|code)$/i.test(name);
  // A parser's token can be an identifier such as `line12`.
  const isIdentifier = /tokens?$/i.test(isPart ? owner : name) && /^[a-z_]+\d{1,4}$/i.test(text);
  const isGenerated = looksGenerated(text) || /^\d{6,}$/.test(text);
  return (isCredentialName(name) || isPart) && !isIdentifier && isGenerated;
}

/** A digit, a great length, or capitals and small letters in an order that no name has. */
const GENERATED = /\d|.{28}|[A-Z][a-z][A-Z]{2}|[A-Z]{2}[a-z][A-Z]/;

/** Whether a text has a word that a program has generated, such as a key or an id. */
export const looksGenerated = (text: string): boolean =>
  (text.match(/[a-z\d]{6,}/gi) ?? []).some((word) => /\D/.test(word) && GENERATED.test(word));

const REQUEST_NAME = /^(config|req|request|(request)?options)$/i;
const REQUEST_FIELDS = "headers url uri baseURL host hostname agent body variables key".split(" ");

/** Whether a field of an error holds what a client has sent, such as the `config` of axios. */
export function isRequest(name: string, value: unknown): boolean {
  if (/^request.?headers?$/i.test(name)) return true;
  if (!REQUEST_NAME.test(name)) return false;
  if (typeof value === "string") return value.includes("/");
  if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
  return !isPlainMap(value) || REQUEST_FIELDS.some((field) => field in value);
}

/** Whether a field is hidden whatever its value. `owner` is the field that contains it. */
export const isPrivateField = (name: string, value: unknown, owner: string): boolean =>
  /^(spawnargs|rawHeaders)$/.test(name) ||
  ((/headers?$/i.test(owner) || REQUEST_NAME.test(owner)) && isCredential(name, value));

/** The text of an uncaught error, which many people see, also omits a doubtful field. */
export function mayBePrivateField(name: string, value: unknown): boolean {
  if (typeof value === "number") return isCredential(name, value) && CERTAIN_NAME.test(name);
  const isDoubtful =
    /^_|^spawnargs$|headers?$/i.test(name) || REQUEST_NAME.test(name) || mentionsCredential(name);
  if (Object(value) === value) return isDoubtful || isCredentialName(name);
  if (typeof value !== "string") return false;
  // Any option of a command can be a secret, and so can any generated parameter of a URL.
  if (/cmd|command/i.test(name) && /\s-/.test(value)) return true;
  if ((isDoubtful || /\?[^?]*=|\s-/.test(value)) && looksGenerated(value)) return true;
  return isCredentialValue([name], value);
}
