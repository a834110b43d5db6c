import { declarationsIn, mutationOptions } from "../config/stryker.mjs";

/** The bounds of the fields, and the bounded search. */
export default mutationOptions({
  mutate: [
    "src/parse/{scan,schedule-bits}.ts",
    "src/model/bits.ts",
    "src/search/*.ts",
    ...declarationsIn("src/model/calendar.ts", [
      "monthOf",
      "monthLength",
      "matchingDays",
      "selectedDays",
    ]),
    ...declarationsIn("src/model/field-rules.ts", ["FIELDS"]),
    ...declarationsIn("src/dialects/fields.ts", ["boundsOf", "valueIn", "expandRange"]),
  ],
  properties: ["bounds", "parse", "search"],
});
