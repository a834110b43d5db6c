import { isUtf8 } from "node:buffer";
import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { badInput, cannot } from "../errors/command-error.ts";
import type { Surroundings } from "../runtime/surroundings.ts";

/**
 * The text of a file, without a byte order mark; `-` is standard input. Reads UTF-8 and UTF-16.
 * Any other encoding is refused by name, since a guess could change a command or a path.
 */
export async function readGivenText(file: string, surroundings: Surroundings): Promise<string> {
  const bytes = await readGivenFile(file, surroundings);
  const encoding = encodingOf(bytes);
  const refuse = (problem: string, help: string) =>
    badInput("usage.encoding", `${nameOfGiven(file)} ${problem}`, help);
  const convert = `save it as UTF-8, or run iconv -f ${encoding ?? "WINDOWS-1252"} -t UTF-8`;
  if (encoding === undefined) {
    const lines = bytes.toString("latin1").split("\n");
    const line = lines.findIndex((text) => !isUtf8(Buffer.from(text, "latin1"))) + 1;
    throw refuse(
      `is not UTF-8 at line ${line}: it may be Latin-1, Windows-1252 or binary`,
      convert,
    );
  }
  if (encoding.startsWith("UTF-32")) throw refuse(`is ${encoding}, not UTF-8 or UTF-16`, convert);
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    // Without any line feed, carriage returns are the line endings.
    return text.includes("\n") ? text : text.replaceAll("\r", "\n");
  } catch {
    throw refuse(`is truncated or invalid ${encoding}`, "save it again as UTF-8");
  }
}

/** The first bytes in hex: a byte order mark, or the zero bytes of ASCII characters. */
const SIGNATURES: readonly (readonly [encoding: string, start: RegExp])[] = [
  ["UTF-32LE", /^(fffe0000|(?!00)..000000)/],
  ["UTF-32BE", /^(0000feff|000000(?!00)..)/],
  ["UTF-16LE", /^(fffe|((?!00)..00){2})/],
  ["UTF-16BE", /^(feff|(00(?!00)..){2})/],
];

/** The Unicode encoding of the bytes, if they have one. */
export function encodingOf(bytes: Buffer): string | undefined {
  const start = bytes.toString("hex", 0, 4);
  const wide = SIGNATURES.find(([, signature]) => signature.test(start));
  return wide?.[0] ?? (isUtf8(bytes) ? "UTF-8" : undefined);
}

/** How messages name it. */
export const nameOfGiven = (file: string): string => (file === "-" ? "<stdin>" : file);

/** The bytes of a file; `-` is standard input. */
export async function readGivenFile(file: string, surroundings: Surroundings): Promise<Buffer> {
  if (file === "-") return Buffer.from(await surroundings.readStdin());
  try {
    return await readFile(resolve(surroundings.workingDirectory, file));
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    if (code === "ENOENT") throw badInput("usage.file", `${file}: no such file`);
    if (code === "EISDIR") throw badInput("usage.file", `${file} is a folder`, "name a file in it");
    throw cannot("file", `${file} cannot be read: ${message}`);
  }
}
