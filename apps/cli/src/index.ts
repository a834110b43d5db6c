export { runMesh, version } from "./program.ts";
export type { Surroundings, Terminal } from "./runtime/surroundings.ts";
