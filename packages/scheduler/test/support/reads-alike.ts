// Compares the copy that a handler gets from a step with what the step returned.

import { inspect } from "node:util";

/** Each path of the original that the copy neither reads alike nor refuses with that path. */
export function misreadsOf(original: unknown, copy: unknown): string[] {
  const misreads: string[] = [];
  const seen = new Set<unknown>();
  const compare = (one: unknown, read: () => unknown, path: string[]): undefined => {
    let other: unknown;
    try {
      other = read();
      if (typeof one === "function") return void (other as () => void)();
      if (Object(one) === one && Object(other) === other) {
        if (one instanceof Date) return compare(+one, () => +(other as Date), path);
        if (Buffer.isBuffer(one)) return compare(0, () => one.compare(other as Buffer), path);
        if (seen.has(one)) return;
        seen.add(one);
        for (const name of membersOf(one as object))
          compare(Reflect.get(one as object, name), () => Object(other)[name], [...path, name]);
        return;
      }
      if (!Object.is(one, other)) misreads.push(`${path.join(".")}: ${inspect(other)}`);
    } catch (error) {
      const { message } = error as Error;
      const at = /was not stored whole: JSON cannot hold the [\w ]+?(?: at (.*?))?: /.exec(message);
      const isAbove = at && `${path.join(".")}.`.startsWith(at[1] ? `${at[1]}.` : "");
      // Only a hidden member, or something other than data, may be lost.
      const isData = ["string", "number", "boolean", "bigint"].includes(typeof one);
      const isWhole =
        at?.[1] === path.join(".") && !/the (getter|hidden field|credential)/.test(message);
      if (!isAbove || (isData && isWhole)) misreads.push(`${path.join(".")} threw: ${message}`);
    }
  };
  compare(original, () => copy, []);
  return misreads;
}

/** Own fields, hidden ones too, and the getters of classes. */
function membersOf(value: object): string[] {
  const names = Object.getOwnPropertyNames(value);
  let outer = Object.getPrototypeOf(value);
  for (; outer && Object.getPrototypeOf(outer); outer = Object.getPrototypeOf(outer)) {
    const members = Object.entries(Object.getOwnPropertyDescriptors(outer));
    names.push(...members.flatMap(([name, { get }]) => (get ? name : [])));
  }
  const isField = (name: string) =>
    Array.isArray(value) ? /^\d+$/.test(name) : Object.keys(value).includes(name);
  const isMethod = (name: string) =>
    !isField(name) && typeof Reflect.get(value, name) === "function";
  return names.filter((name) => name !== "stack" && !isMethod(name));
}
