import { plainText } from "@mesh/views";

export interface ErrorParts {
  /** The message, with its code and any aggregated errors. */
  readonly message: string;
  /** The chain of causes, the root cause last. */
  readonly causes: readonly string[];
  readonly frames: readonly string[];
}

/** A line of a message can begin with "at" too, but does not end in a location. */
const FRAME = /^\s+at .*(:\d+|\)|>|\.\.\.)$/;

/** Splits the text that a worker stores for a thrown error. Any other text is all `message`. */
export function parseError(text: string): ErrorParts {
  const [own = "", ...causes] = text.split("\nCaused by: ").map(plainText);
  const [first = "", ...lines] = own.split("\n");
  return {
    message: [first, ...lines.filter((line) => !FRAME.test(line))].join("\n"),
    causes,
    frames: lines.filter((line) => FRAME.test(line)).map((line) => line.trim()),
  };
}
