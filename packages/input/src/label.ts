const LABEL = /^[a-z0-9](?:[a-z0-9-]*[a-z0-9])?$/;

/** Whether a string is a DNS-1123 label: lower-case letters, digits and inner hyphens only. */
export function isLabel(text: string, maxLength = 63): boolean {
  return text.length <= maxLength && LABEL.test(text);
}
