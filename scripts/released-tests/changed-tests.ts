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

const inScheduler = (
  files: readonly string[],
  titles: readonly string[],
  reason: string,
): readonly ChangedTest[] =>
  files.flatMap((file) =>
    titles.map((title) => ({ path: `packages/scheduler/${file}.test.ts`, title, reason })),
  );

const EDITS_SOURCE = "It plants a defect by editing lines of the source that have changed.";
const COUNTS_RUNS =
  "It counts the runs of a handler, which now has one more at its first wait in a process. " +
  "Its steps and results are the same.";

export const CHANGED_TESTS: readonly ChangedTest[] = [
  {
    path: "packages/declaration/test/wrong-arguments.test.ts",
    title: "@mesh/jobs has a row for every function",
    reason: "It pins the list of exports, which has gained parseRetryAfter.",
  },
  ...inScheduler(["test/simulator"], ["ended-schedule-blocks-sync is in the source"], EDITS_SOURCE),
  ...inScheduler(
    ["test/jobs/waits", "test/jobs/without-hooks", "system/waits-contract"],
    [
      "wake their parent once, with the results in order",
      "are created once, whatever list a later attempt passes",
      "put their woken parent before one that has not started",
      "fail their parent without a retry; retry then runs only those",
      "count as succeeded after their own retry",
      "are not enqueued by a catch block around a wait",
      "arrive when sent after the call",
      "time out from the first call, and keep that outcome",
      "let the steps beside their wait run first",
      "do not count as snoozes",
    ],
    COUNTS_RUNS,
  ),
  ...inScheduler(
    ["test/jobs/resumption"],
    [
      "ends the loser with its Job, and runs its finally block",
      "keeps the status of its response, and the suspension has a code",
    ],
    COUNTS_RUNS,
  ),
  ...inScheduler(
    ["test/jobs/work-contracts", "system/waits-contract"],
    ["carries a message, progress and a result between processes"],
    COUNTS_RUNS,
  ),
  ...inScheduler(
    ["test/jobs/resumption"],
    ["a first wait in an unwatched run costs one more run"],
    "It pins the event of that run, which now happens within the attempt and has none.",
  ),
  ...inScheduler(
    ["test/jobs/resumption"],
    ["a long stretch of code without calls is not examined"],
    "A race of whole functions now gets its warning at the first wait.",
  ),
  ...inScheduler(
    ["test/jobs/resumption"],
    ["a wait is suspended without a warning behind"],
    "It pins a guess from the path node_modules, which also delayed retries by a day.",
  ),
  ...inScheduler(["test/simulator"], ["sibling-step-repeats is in the source"], EDITS_SOURCE),
  ...inScheduler(["test/simulator-waits"], ["the defect child-outcome-is-lost"], EDITS_SOURCE),
  ...inScheduler(
    ["system/sql-calls"],
    ["is reported with its reason, and blocks no other"],
    "It pins that a call with a huge integer is dropped. That integer now keeps its digits.",
  ),
  {
    path: "packages/scheduler/system/failover.test.ts",
    title: "a queued request that becomes a silent connection attempt frees its place",
    reason: "It pins the closing of connection attempts, which also hit those of the application.",
  },
  ...inScheduler(
    ["test/http/outage", "system/dashboard"],
    ["links a failed Job and its waiting dependents both ways"],
    'It pins the cause "waiting for other Jobs", which contradicted the count of waiting Jobs.',
  ),
  ...inScheduler(
    ["test/jobs/permanent-error"],
    ["a Job fails because"],
    "It pins the message of job.failed, which now names the handler after the id.",
  ),
  ...inScheduler(
    ["test/flow/arguments"],
    ["a Job with contradictory or invalid fields is refused"],
    "It pins the refusal of a unique key of 201 characters, and its later rows find that Job.",
  ),
  ...inScheduler(
    ["test/validation/call-options"],
    ["a value that JSON cannot represent is named: /of Order"],
    "It pins the refusal of an instance of a class, which is now accepted.",
  ),
  ...inScheduler(
    ["test/runtime/passes"],
    ["does not blame the policy for a schedule that no process has evaluated"],
    'It pins "about to be decided" for an occurrence that is two days overdue.',
  ),
  ...inScheduler(
    ["system/waits-contract"],
    ["ends the loser with its Job, and runs its finally block"],
    COUNTS_RUNS,
  ),
  ...inScheduler(
    ["system/schema-file"],
    ["schema.sql shows what the migrations create on PostgreSQL"],
    "It compares the schema with that release's file, which lacks the newer migration.",
  ),
];
