/** Limits the output that exists already to its last lines. Later output passes through. */
export interface Tail {
  /** Takes one or more lines with their line breaks. */
  readonly print: (text: string) => void;
  /** Marks a gap after the lines so far. It is passed on only if it is among the printed lines. */
  readonly onIncomplete: () => void;
  /** Prints the kept lines. `isInLine` says that an unterminated line follows, which counts. */
  readonly flush: (isInLine?: boolean) => void;
}

export function createTail(count: number, { print, onIncomplete }: Omit<Tail, "flush">): Tail {
  let kept: readonly string[] | undefined = [];
  let linesAfterGap = Number.POSITIVE_INFINITY;
  const last = (lines: readonly string[], most: number) => (most > 0 ? lines.slice(-most) : []);
  return {
    print(text) {
      if (kept === undefined) return print(text);
      const lines = text.split(/(?<=\n)/);
      linesAfterGap += lines.length;
      kept = last([...kept, ...lines], count);
    },
    onIncomplete() {
      if (kept === undefined) onIncomplete();
      else linesAfterGap = 0;
    },
    flush(isInLine = false) {
      const lines = last(kept ?? [], isInLine ? count - 1 : count);
      kept = undefined;
      // The first line after a gap may have lost its start.
      if (count > 0 && linesAfterGap <= count) onIncomplete();
      // Printed apart, an attempt's unterminated last line gets its own line on a terminal.
      for (const line of lines) print(line);
    },
  };
}
