export type { ZoneOffset, ZoneSource } from "./zones/source.ts";
export { type TzifFiles, tzifZones } from "./zones/tzif.ts";
