import * as v from "valibot";

type StringSchema = v.GenericSchema<string>;

const MAX_ERRORS = 20;

/**
 * A validated map of strings. Valibot's `record` would silently drop keys such as `constructor`.
 */
export function stringMap(name: StringSchema, text: StringSchema) {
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
        const pathItem = {
          type: "object",
          origin: "value",
          input: dataset.value,
          key,
          value,
        } as const;
        addIssue({
          message: found[0].message,
          path: [{ ...pathItem, input: { ...pathItem.input } }],
        });
      }
    }),
  );
}

function isMap(value: unknown): boolean {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
