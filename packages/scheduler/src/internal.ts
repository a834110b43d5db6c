// Not an entry of the published package: the server and the CLI bundle it.

export type { SqlStore } from "./stores/sql/store.ts";
export { type InternalStore, internalOf } from "./stores/store.ts";
