// Which parts of an error may be credentials. Neither a caught nor an uncaught error stores them.

export const OMITTED = "[omitted]";

const PRIVATE_FIELDS = [
  /^(_.*|config|options|req|request|auth|spawnargs)$/i,
  /header|cookie|authoriz|passw|secret|token|credential|(api|access|private).?key/i,
  // The names of headers, such as X-Auth.
  /^x-.*\b(auth|key|session|signature)\b/i,
];

/** Whether a field with this name usually holds credentials, or an HTTP client's whole request. */
export const isPrivateField = (name: string): boolean =>
  PRIVATE_FIELDS.some((pattern) => pattern.test(name));

/** Whether a short string may be a URL with credentials or a query, or a command with options. */
export const mayHoldSecret = (text: string): boolean => /\/\/.*@|\?.*=|\s-/.test(text);

/** The string without the credentials and query of a URL, and without the options of a command. */
export function withoutSecrets(text: string): string {
  const masked = text
    .replace(/\/\/[^\s/"]*@/g, `//${OMITTED}@`)
    .replace(/\?[^\s?="]*=[^\s"]*/g, `?${OMITTED}`);
  return masked.includes("\n") ? masked : masked.replace(/ --?[a-z].*/i, ` ${OMITTED}`);
}

/** The message without the password of a URL, or the query values that are named like one. */
export const withoutUrlSecrets = (message: string): string =>
  message
    .replace(/(?<=\/\/[^\s/":@]*:)[^\s/"]*(?=@)/g, OMITTED)
    .replace(/([?&]([\w.-]+)=)[^\s&"]+/g, (parameter, start: string, name: string) =>
      isPrivateField(name) || /^(key|sig|.*signature)$/i.test(name) ? start + OMITTED : parameter,
    );
