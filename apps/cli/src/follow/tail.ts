/** Limits the output that exists already to its last lines. Later output passes through. */
export interface Tail {
  /** Takes one or more lines with their line breaks. */
  readonly print: (text: string) => void;
  /** Prints the kept lines. `isInLine` says that an unterminated line follows, which counts. */
  readonly flush: (isInLine?: boolean) => void;
}

export function createTail(count: number, print: Tail["print"]): Tail {
  let kept: readonly string[] | undefined = [];
  const last = (lines: readonly string[], most: number) => (most > 0 ? lines.slice(-most) : []);
  return {
    print(text) {
      if (kept === undefined) print(text);
      else kept = last([...kept, ...text.split(/(?<=\n)/)], count);
    },
    flush(isInLine = false) {
      const lines = last(kept ?? [], isInLine ? count - 1 : count);
      kept = undefined;
      // Printed apart, an attempt's unterminated last line gets its own line on a terminal.
      for (const line of lines) print(line);
    },
  };
}
