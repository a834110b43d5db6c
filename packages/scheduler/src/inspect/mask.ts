import type { Scrub } from "../model/values.ts";
import { assignmentScrubber, MASK, valueScrubber } from "./mask-text.ts";

/** Returns a copy of a JSON value without hidden fields and their values. */
export type Mask = (value: unknown) => unknown;

/** Anything deeper is masked, so that no value overflows the stack. */
const MAX_DEPTH = 64;

/**
 * Returns a function that makes a `Mask` which knows the values hidden in its `sources`. A field is
 * a name or the dotted end of a path. Letter case and array indexes do not count.
 */
export function maskFactory(fields: readonly string[]): (sources: readonly unknown[]) => Mask {
  // `input.password` may be meant from the Job's root, and must not silently hide nothing.
  const paths = [
    ...new Set(
      fields.flatMap((field) => [field, field.replace(/^(?:input|result|progress)\./i, "")]),
    ),
  ];
  const endings = paths.map((path) => `.${path.toLowerCase()}`);
  const isHidden = (path: string): boolean => endings.some((ending) => path.endsWith(ending));
  const withoutAssignments = assignmentScrubber(paths);

  /** `path` is undefined inside a hidden field. */
  const collect = (
    found: Set<string>,
    value: unknown,
    path: string | undefined,
    depth: number,
  ): void => {
    const inner = embeddedJson(value) ?? value;
    if (path === undefined && (typeof value === "string" || typeof value === "number"))
      found.add(String(value));
    if (typeof inner !== "object" || inner === null || depth > MAX_DEPTH) return;
    for (const [name, item] of Object.entries(inner)) {
      const next = path === undefined || Array.isArray(inner) ? path : pathTo(path, name);
      collect(found, item, next && isHidden(next) ? undefined : next, depth + 1);
    }
  };

  const copy = (scrub: Scrub, value: unknown, path: string, depth: number): unknown => {
    if (isHidden(path) || depth > MAX_DEPTH) return MASK;
    if (typeof value === "number") return scrub(String(value)) === MASK ? MASK : value;
    if (typeof value === "string") {
      const parsed = embeddedJson(value);
      const json = parsed && JSON.stringify(copy(scrub, parsed, path, depth + 1));
      return json?.includes(MASK) ? json : scrub(value);
    }
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => copy(scrub, item, path, depth + 1));
    return Object.fromEntries(
      Object.entries(value).map(([name, item]) => [
        scrub(name),
        copy(scrub, item, pathTo(path, name), depth + 1),
      ]),
    );
  };

  return (sources) => {
    const found = new Set<string>();
    collect(found, sources, "", 0);
    const withoutValues = valueScrubber(found);
    return (value) => copy((text) => withoutAssignments(withoutValues(text)), value, "", 0);
  };
}

const pathTo = (path: string, name: string): string => `${path}.${name.toLowerCase()}`;

/** The object or array that a string holds, such as the body of a webhook. */
function embeddedJson(value: unknown): object | undefined {
  if (typeof value !== "string" || !/^[\s[]*\{\s*"/.test(value)) return undefined;
  try {
    return JSON.parse(value);
  } catch {
    return undefined;
  }
}
