import fc from "fast-check";
import { vi } from "vitest";

// Test files share a process and its dependencies, but each evaluates our own modules afresh.
vi.resetModules();

/** One seed for all property tests, so that names and failures are the same in every run. */
const seed = Number(process.env.FC_SEED ?? 20260906);
const numRuns = process.env.FC_RUNS === undefined ? {} : { numRuns: Number(process.env.FC_RUNS) };

fc.configureGlobal({ seed, ...numRuns });
