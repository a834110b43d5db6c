// The one way in which a test injects a fault or a delay into a store, or watches its calls.

import { expect, onTestFinished } from "vitest";
import { interceptAll } from "../../simulator/intercept-all.ts";
import type { InternalStore } from "../../src/stores/store.ts";

export { interceptAll };

type Method = (...values: never[]) => unknown;

export type Replacements = {
  readonly [K in keyof InternalStore]?: InternalStore[K] extends Method
    ? InternalStore[K]
    : Partial<InternalStore[K]>;
};

/**
 * A copy of the store with some methods replaced. The test fails if it never reaches one of them,
 * because it would then pass without its fault. That does not apply to `now` and `close`, or with
 * `mayBeUnused`.
 */
export function intercept<S extends InternalStore>(
  store: S,
  replacements: Replacements,
  { mayBeUnused = false } = {},
): S {
  const methods = new Map<string, Method>(
    Object.entries(replacements).flatMap(([key, value]): [string, Method][] =>
      typeof value === "function"
        ? [[key, value]]
        : Object.entries(value as object).map(([name, method]) => [`${key}.${name}`, method]),
    ),
  );
  const unreached = new Set([...methods.keys()].filter((name) => !/^(now|close)$/.test(name)));
  if (unreached.size > 0 && !mayBeUnused) {
    onTestFinished(() => expect([...unreached], "replaced, but never called").toEqual([]));
  }
  return interceptAll(store, (name, proceed, values) => {
    const method = methods.get(name);
    unreached.delete(name);
    return method ? method(...(values as never[])) : proceed();
  });
}
