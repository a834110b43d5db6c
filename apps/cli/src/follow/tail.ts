/** Limits the output that exists already to its last lines. Later output passes through. */
export interface Tail {
  /** Takes one or more lines, without the last line break. */
  readonly print: (lines: string) => void;
  /** Prints the kept lines. `isInLine` says that an unterminated line follows, which counts. */
  readonly flush: (isInLine?: boolean) => void;
}

export function createTail(count: number, print: Tail["print"]): Tail {
  let kept: readonly string[] | undefined = [];
  const last = (lines: readonly string[], most: number) => (most > 0 ? lines.slice(-most) : []);
  return {
    print(lines) {
      if (kept === undefined) print(lines);
      else kept = last([...kept, ...lines.split("\n")], count);
    },
    flush(isInLine = false) {
      const lines = last(kept ?? [], isInLine ? count - 1 : count);
      kept = undefined;
      if (lines.length > 0) print(lines.join("\n"));
    },
  };
}
