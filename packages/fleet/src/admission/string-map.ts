import * as v from "valibot";

type Text = v.GenericSchema<string>;

const MAX_ERRORS = 20;

/**
 * A validated map of strings. The library's own record leaves out names such as `constructor`,
 * and nothing is accepted with a part left out.
 */
export function stringMap(name: Text, text: Text) {
  return v.pipe(
    v.custom<Readonly<Record<string, string>>>(isMap, "must be a map of strings"),
    v.rawCheck(({ dataset, addIssue }) => {
      if (!dataset.typed) return;
      let errors = 0;
      for (const [key, value] of Object.entries(dataset.value)) {
        if (errors === MAX_ERRORS) return;
        const found = v.safeParse(name, key).issues ?? v.safeParse(text, value).issues;
        if (found === undefined) continue;
        errors += 1;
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
