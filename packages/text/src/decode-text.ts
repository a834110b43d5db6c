/** The encodings that a byte order mark selects. The decoder drops the mark, also that of UTF-8. */
const MARKED: Readonly<Record<string, string>> = { "255,254": "utf-16le", "254,255": "utf-16be" };

const HELP =
  "save it as UTF-8, or run iconv -t UTF-8 on it with its encoding, " +
  "such as -f WINDOWS-1252 or -f UTF-16LE";

/**
 * The text of a user's file, without its byte order mark and with LF line endings. For bytes that
 * are not text, it throws the error that `refuse` makes. That message has `name`, and none of the
 * content, which may be a secret.
 */
export function decodeText(
  bytes: Uint8Array,
  name: string,
  refuse: (message: string, help: string) => Error,
): string {
  const notText = (): Error =>
    refuse(`${name} is not text in UTF-8, or in UTF-16 with a byte order mark`, HELP);
  let text: string;
  try {
    text = new TextDecoder(MARKED[bytes.subarray(0, 2).join()], { fatal: true }).decode(bytes);
  } catch {
    throw notText();
  }
  // UTF-32, UTF-16 without a mark and some binary files are valid bytes, but decode to NULs.
  if (text.includes("\0")) throw notText();
  // Beside line feeds, a lone carriage return is content, as in a crontab's `tr -d` command.
  return text.replaceAll(text.includes("\n") ? "\r\n" : "\r", "\n");
}
