import { isStoreError } from "@mesh/scheduler";
import * as v from "valibot";

type Text = v.GenericSchema<string>;

const MOST_FAULTS = 20;

/**
 * Texts by name, each checked. The library's own record leaves out names such as `constructor`,
 * and nothing is accepted with a part left out.
 */
export function texts(name: Text, text: Text) {
  return v.pipe(
    v.custom<Readonly<Record<string, string>>>(isMap, "must be a map of strings"),
    v.rawCheck(({ dataset, addIssue }) => {
      if (!dataset.typed) return;
      let faults = 0;
      for (const [key, value] of Object.entries(dataset.value)) {
        if (faults === MOST_FAULTS) return;
        const found = v.safeParse(name, key).issues ?? v.safeParse(text, value).issues;
        if (found === undefined) continue;
        faults += 1;
        const place = {
          type: "object",
          origin: "value",
          input: dataset.value,
          key,
          value,
        } as const;
        addIssue({ message: found[0].message, path: [{ ...place, input: { ...place.input } }] });
      }
    }),
  );
}

function isMap(value: unknown): boolean {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** A stored text as what it holds, or the other value: one that is damaged hides no other. */
export function readStored<T>(text: string | undefined, otherwise: T): T {
  try {
    return text === undefined ? otherwise : (JSON.parse(text) as T);
  } catch {
    return otherwise;
  }
}

/** What went wrong, and its help, as one line: for logs, and for people who watch. */
export function oneLine(error: unknown): string {
  const { message = String(error) } = (error ?? {}) as { readonly message?: string };
  const text = isStoreError(error) ? `${error.reason}; ${error.help}` : message;
  return text.trim().replaceAll(/\s*\n\s*/g, "; ");
}

/** JSON with the keys of every map in order: equal content has one text. */
export function canonical(value: unknown): string {
  return JSON.stringify(value, (_, inner: unknown) =>
    typeof inner === "object" && inner !== null && !Array.isArray(inner)
      ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => (a < b ? -1 : 1)))
      : inner,
  );
}
