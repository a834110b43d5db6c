import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

/** Rows rendered above and below the viewport, so that scrolling shows no gap. */
const OVERSCAN = 6;

/**
 * The range of a long list's rows that is in view, and the offset of each row and of the list's
 * end. A row counts as `estimatePx` high until it has been rendered as a child of `list`.
 */
export function useVirtualRows(keys: readonly string[], estimatePx: number) {
  const list = useRef<HTMLUListElement>(null);
  const heights = useRef(new Map<string, number>()).current;
  const [range, setRange] = useState({ from: 0, to: 40 });
  const offsets = [0];
  for (const key of keys) offsets.push((offsets.at(-1) ?? 0) + (heights.get(key) ?? estimatePx));

  const update = useRef((): void => undefined);
  update.current = () => {
    if (list.current === null) return;
    let isResized = false;
    for (const [index, row] of [...list.current.children].entries()) {
      const key = keys[range.from + index] as string;
      const { offsetHeight } = row as HTMLElement;
      isResized ||= offsetHeight !== (heights.get(key) ?? estimatePx);
      heights.set(key, offsetHeight);
    }
    const top = -list.current.getBoundingClientRect().top;
    const rowAt = (y: number): number => offsets.findLastIndex((offset) => offset <= y);
    const from = Math.max(0, rowAt(top) - OVERSCAN);
    const to = rowAt(top + innerHeight) + 1 + OVERSCAN;
    if (isResized || from !== range.from || to !== range.to) setRange({ from, to });
  };
  useLayoutEffect(() => update.current());
  useEffect(() => {
    const listener = (): void => update.current();
    addEventListener("scroll", listener, { passive: true });
    addEventListener("resize", listener);
    return () => {
      removeEventListener("scroll", listener);
      removeEventListener("resize", listener);
    };
  }, []);
  return { list, range, offsets };
}
