import { it } from "vitest";

/** Bun has no promise hooks, and its stacks lack the callers of an async function. */
export const isBun: boolean = process.versions.bun !== undefined;

/** For a test of something that docs/reference/limits.md rules out on Bun. */
export const itExceptOnBun = it.skipIf(isBun);
