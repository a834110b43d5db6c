import { stripVTControlCharacters } from "node:util";
import { wantsColour } from "../output/paint.ts";
import type { Surroundings, Terminal } from "./surroundings.ts";

interface Stream {
  readonly isTTY?: boolean | undefined;
  readonly write: (text: string) => unknown;
}

/** Writes to the standard streams, each of which may be a terminal, a file or a pipe. */
export function terminalOf(stdout: Stream, stderr: Stream, env: Surroundings["env"]): Terminal {
  const verbatimTo = (stream: Stream): ((text: string) => void) | undefined =>
    stream.isTTY ? undefined : (text) => void stream.write(text);
  return {
    colour: wantsColour(stdout, env),
    out: (lines) => stdout.write(`${lines}\n`),
    err: (lines) => stderr.write(`${stderr.isTTY ? lines : stripVTControlCharacters(lines)}\n`),
    verbatim: { out: verbatimTo(stdout), err: verbatimTo(stderr) },
  };
}
