/** The release whose tests `npm run test:released` runs. */
export const PREVIOUS_RELEASE = "531be66c";

/** Tests of the previous release that fail on today's code, although no program breaks. */
export interface ChangedTest {
  /** From the root of the repository. */
  readonly path: string;
  /** A part of the title, which may be that of several tests or of their `describe`. */
  readonly title: string;
  /** The wrong result that was corrected, or the wording or internal detail that the test pins. */
  readonly reason: string;
}

export const CHANGED_TESTS: readonly ChangedTest[] = [
  {
    path: "packages/scheduler/system/failover.test.ts",
    title: "a queued request that becomes a silent connection attempt frees its place",
    reason: "It pins the closing of connection attempts, which also hit those of the application.",
  },
];
