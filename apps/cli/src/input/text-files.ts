import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { decodeText } from "@mesh/text";
import { badInput, cannot } from "../errors/command-error.ts";
import type { Surroundings } from "../runtime/surroundings.ts";

/** The text of a file; `-` is standard input. `moreHelp` is added if the file is not text. */
export async function readGivenText(
  file: string,
  surroundings: Surroundings,
  moreHelp = "",
): Promise<string> {
  return decodeText(await readBytes(file, surroundings), nameOfGiven(file), (message, help) =>
    badInput("usage.encoding", message, help + moreHelp),
  );
}

/** How messages name it. */
export const nameOfGiven = (file: string): string => (file === "-" ? "<stdin>" : file);

async function readBytes(file: string, surroundings: Surroundings): Promise<Buffer> {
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
