export { lazySystemZones, staleZonesWarning, systemZones } from "./system-zones.ts";
