import { it } from "vitest";

/** Bun has no promise hooks, and its stacks lack the callers of an async function. */
export const isBun: boolean = process.versions.bun !== undefined;

/** For a test of something that docs/reference/limits.md rules out on Bun. */
export const itExceptOnBun = it.skipIf(isBun);

/** How often a handler is restarted at its first wait in a process, to be watched from its start. */
export const RESTARTS: number = isBun ? 0 : 1;
