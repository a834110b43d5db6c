/** A string or a number. Matching the strings keeps their digits from being taken for numbers. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d+(?:\.\d+)?/g;
const MAX_EXACT = 2n ** 53n;

/**
 * Parses the text of a `jsonb` value, whose numbers have no exponent. An integer beyond 2⁵³ becomes
 * a string with its digits, and so does a decimal that is too large for a number.
 */
export function parseExactJson(text: string): unknown {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text.replace(TOKEN, (token) => (needsString(token) ? `"${token}"` : token)));
}

function needsString(token: string): boolean {
  if (token.startsWith('"')) return false;
  if (!Number.isFinite(Number(token))) return true;
  return !token.includes(".") && BigInt(token.replace("-", "")) > MAX_EXACT;
}
