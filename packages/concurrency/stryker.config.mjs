import { declarationsIn, mutationOptions } from "../config/stryker.mjs";

/** The due set, and the policies that decide it. */
export default mutationOptions({
  mutate: [
    "src/decide/{decide,evidence,policy}.ts",
    "src/model/window.ts",
    ...declarationsIn("src/model/state.ts", ["baseOf"]),
    ...declarationsIn("src/model/spec.ts", ["limitOf"]),
  ],
  properties: ["due-set"],
});
