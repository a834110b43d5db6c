import { useRef, useState } from "preact/hooks";
import { useLink } from "../api/connection.ts";

/**
 * Freezes a live value while the pointer or the keyboard focus is in an element, so that a
 * click lands on the row it was aimed at. Spread `listeners` on that element. The result of the
 * user's own action is shown at once.
 */
export function useSteady<T>(latest: T | undefined, isLocked = false) {
  const { own } = useLink();
  // Each is the value of `own` at the time of the event, so an action unfreezes it.
  const [pointedAt, setPointedAt] = useState<number>();
  const [focusedAt, setFocusedAt] = useState<number>();
  const shown = useRef({ value: latest, own });
  const isFrozen = isLocked || pointedAt === own || focusedAt === own;
  const { value } = shown.current;
  const isAfterAction = shown.current.own !== own && !isLocked;
  const mustUpdate = value === undefined || latest === undefined || isAfterAction;
  if (latest !== value && (mustUpdate || !isFrozen)) shown.current = { value: latest, own };
  const listeners = {
    onPointerMove: () => setPointedAt(own),
    onPointerLeave: () => setPointedAt(undefined),
    onKeyUp: () => setFocusedAt(own),
    onFocusIn: ({ target }: FocusEvent) => {
      if ((target as Element).matches(":focus-visible")) setFocusedAt(own);
    },
    onFocusOut: ({ currentTarget, relatedTarget }: FocusEvent) => {
      if (!(currentTarget as Node).contains(relatedTarget as Node)) setFocusedAt(undefined);
    },
  };
  return {
    value: shown.current.value,
    isFrozen,
    isBehind: shown.current.value !== latest,
    listeners,
  };
}

/**
 * `useSteady` for the rows of a list. While it is frozen, no row moves, appears or disappears, but
 * each shows its latest figures. `isBehind` tells that the list would differ by now.
 */
export function useSteadyRows<Row>(
  latest: readonly Row[],
  keyOf: (row: Row) => string,
  isLocked = false,
) {
  const {
    value: held = latest,
    listeners,
    isFrozen,
  } = useSteady(latest.length === 0 ? undefined : latest, isLocked);
  const byKey = new Map(latest.map((row) => [keyOf(row), row]));
  const rows = held.map((row) => byKey.get(keyOf(row)) ?? row);
  const isBehind = rows.length !== latest.length || rows.some((row, i) => row !== latest[i]);
  return { rows, isBehind, isFrozen, listeners };
}
