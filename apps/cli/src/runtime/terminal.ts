import { stripVTControlCharacters } from "node:util";
import { wantsColour } from "../output/paint.ts";
import type { Surroundings, Terminal } from "./surroundings.ts";

interface Stream {
  readonly isTTY?: boolean | undefined;
  readonly write: (text: string) => unknown;
}

/** Writes to the standard streams, each of which may be a terminal, a file or a pipe. */
export function terminalOf(stdout: Stream, stderr: Stream, env: Surroundings["env"]): Terminal {
  // A Job's output may end within a line, and the two streams may share a destination.
  let isInLine = false;
  const verbatimTo = (stream: Stream): ((text: string) => void) | undefined => {
    if (stream.isTTY) return undefined;
    return (text) => {
      isInLine = !text.endsWith("\n");
      stream.write(text);
    };
  };
  return {
    colour: wantsColour(stdout, env),
    out: (lines) => stdout.write(`${lines}\n`),
    err: (lines) => {
      const text = stderr.isTTY ? lines : stripVTControlCharacters(lines);
      stderr.write(`${isInLine ? "\n" : ""}${text}\n`);
      isInLine = false;
    },
    verbatim: { out: verbatimTo(stdout), err: verbatimTo(stderr) },
  };
}
