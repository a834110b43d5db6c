export { runMesh } from "./program.ts";
export { version } from "./runtime/command-line.ts";
export type { Surroundings, Terminal } from "./runtime/surroundings.ts";
