import * as fc from "fast-check";

/** One seed for all property tests, so that names and failures are the same in every run. */
const seed = Number(process.env.FC_SEED ?? 20260906);
const numRuns = process.env.FC_RUNS === undefined ? {} : { numRuns: Number(process.env.FC_RUNS) };

/** Mutation tests need only the verdict, so they do not shrink a counterexample. */
const endOnFailure = process.env.FC_SHRINK === "false";

fc.configureGlobal({ seed, endOnFailure, ...numRuns });
