// Not an entry of the published package: `@mesh/declaration` bundles this function.

export { ineffectiveSettings } from "./edit/ineffective-settings.ts";
