import type { InternalStore } from "../src/stores/store.ts";

/** Receives a call of the store, named like `exchange` or `flow.workers`, and gives the result. */
type Around = (name: string, proceed: () => unknown, values: readonly unknown[]) => unknown;

/** A copy of the store, in which every call of a method, also of a part, goes through `around`. */
export function interceptAll<S extends InternalStore>(store: S, around: Around): S {
  const copyOf = (part: object, prefix: string): object => {
    const entries = Object.entries(part).map(([key, value]) => {
      const name = prefix + key;
      if (typeof value === "function") {
        return [
          key,
          (...values: unknown[]) => around(name, () => value.apply(part, values), values),
        ];
      }
      const isPart = prefix === "" && key !== "database" && typeof value === "object";
      return [key, isPart ? copyOf(value, `${name}.`) : value];
    });
    return Object.fromEntries(entries);
  };
  return copyOf(store, "") as S;
}
