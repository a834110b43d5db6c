// The tests of the last two releases that fail on today's code, although no program breaks.

/**
 * Why a released test may fail. A count of runs, an order, a time and a field's value are
 * behaviour, so a test that pins one can be listed only as a `wrongResult`.
 *
 * - `wording`: the test pins the text of a message.
 * - `internalDetail`: it pins something that no program can observe.
 * - `wrongResult`: it pins a result that an issue has reported as a defect.
 */
export type ChangeKind = "wording" | "internalDetail" | "wrongResult";

export interface ChangedTest {
  /** From the root of the repository. */
  readonly path: string;
  /** A part of the title, which may be that of several tests or of their `describe`. */
  readonly title: string;
  readonly kind: ChangeKind;
  /** What the test pins. */
  readonly reason: string;
}

/** One entry for each title in each file. A file is named from `packages`, without its suffix. */
const changed = (
  kind: ChangeKind,
  files: readonly string[],
  titles: readonly string[],
  reason: string,
): readonly ChangedTest[] =>
  files.flatMap((file) =>
    titles.map((title) => ({ path: `packages/${file}.test.ts`, title, kind, reason })),
  );

const EDITS_SOURCE = "It plants a defect by editing lines of the source that have changed.";

const SINCE_531BE66C: readonly ChangedTest[] = [
  ...changed(
    "wording",
    ["scheduler/test/http/outage", "scheduler/system/dashboard"],
    ["links a failed Job and its waiting dependents both ways"],
    'It pins the cause "waiting for other Jobs", which contradicted the count of waiting Jobs.',
  ),
  ...changed(
    "wording",
    ["scheduler/test/jobs/permanent-error"],
    ["a Job fails because"],
    "It pins the message of job.failed, which now names the handler after the id.",
  ),
  ...changed(
    "internalDetail",
    ["declaration/test/wrong-arguments"],
    ["@mesh/jobs has a row for every function"],
    "It pins the list of exports, which has gained parseRetryAfter.",
  ),
  ...changed(
    "internalDetail",
    ["scheduler/test/simulator"],
    ["ended-schedule-blocks-sync is in the source", "sibling-step-repeats is in the source"],
    EDITS_SOURCE,
  ),
  ...changed(
    "internalDetail",
    ["scheduler/test/simulator-waits"],
    ["the defect child-outcome-is-lost"],
    EDITS_SOURCE,
  ),
  ...changed(
    "internalDetail",
    ["scheduler/system/schema-file"],
    ["schema.sql shows what the migrations create on PostgreSQL"],
    "It compares the schema with that release's file, which lacks the newer migration.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/jobs/resumption"],
    ["a long stretch of code without calls is not examined"],
    "It pins that a race of whole functions gets no warning at its first wait.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/jobs/resumption"],
    ["a wait is suspended without a warning behind"],
    "It pins a guess from the path node_modules, which also delayed retries by a day.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/system/sql-calls"],
    ["is reported with its reason, and blocks no other"],
    "It pins that a call with a huge integer is dropped. That integer now keeps its digits.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/system/failover"],
    ["a queued request that becomes a silent connection attempt frees its place"],
    "It pins the closing of connection attempts, which also hit those of the application.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/flow/arguments"],
    ["a Job with contradictory or invalid fields is refused"],
    "It pins the refusal of a unique key of 201 characters, and its later rows find that Job.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/validation/call-options"],
    ["a value that JSON cannot represent is named: /of Order"],
    "It pins the refusal of an instance of a class, which is now accepted.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/runtime/passes"],
    ["does not blame the policy for a schedule that no process has evaluated"],
    'It pins "about to be decided" for an occurrence that is two days overdue.',
  ),
];

/** A test that both releases have. */
const STOP_WITHOUT_CODE = changed(
  "wrongResult",
  ["jobs/test/report"],
  ["a stopped report without a code does not compile, nor does it run"],
  "It pins that transitionJob throws for a stop without an exit code, which counts as 0.",
);

const ARRIVED_MESSAGE_AS_DELAYED: readonly ChangedTest[] = changed(
  "wrongResult",
  ["scheduler/test/stores/released-store"],
  ["c91b7496, with children and messages reads every record"],
  "It pins that a Job whose message has arrived counts as delayed until a worker runs.",
);

const PINS_RESTART = "It pins the extra run of a handler at its first wait in a process.";

const SINCE_6CCC9D0E: readonly ChangedTest[] = [
  ...changed(
    "wrongResult",
    ["scheduler/test/stores/sqlite/attention-cost"],
    ["ten times the Jobs that keep being refused"],
    "It pins that Needs attention is silent about due Jobs while no worker runs.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/jobs/resumption", "scheduler/system/waits-contract"],
    ["ends the loser with its Job, and runs its finally block"],
    PINS_RESTART,
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/jobs/resumption"],
    ["keeps the status of its response, and the suspension has a code"],
    PINS_RESTART,
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/jobs/work-contracts", "scheduler/system/waits-contract"],
    ["carries a message, progress and a result between processes"],
    PINS_RESTART,
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/jobs/watching"],
    ["only the first wait of a process restarts", "a branch that outlives a restart"],
    PINS_RESTART,
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/jobs/watching"],
    ["a handler without calls turns on no hook"],
    "It forbids hooks in a handler's first Job, which is what required the restart.",
  ),
  ...changed(
    "wrongResult",
    ["scheduler/test/jobs/lost-values"],
    ["a Uint8Array fails the Job that reads it"],
    "It pins that reading a typed array fails the Job, although its JSON has all the items.",
  ),
  ...changed(
    "wrongResult",
    ["jobs/test/next-retry"],
    [',"backoff":{"kind":"Constant"'],
    "It pins that a field of the caller's own is refused beside a valid backoff.",
  ),
];

/** The releases whose tests `npm run test:released` runs, newest first, each with its list. */
export const CHANGED_TESTS: ReadonlyMap<string, readonly ChangedTest[]> = new Map([
  ["6ccc9d0e", [...SINCE_6CCC9D0E, ...STOP_WITHOUT_CODE, ...ARRIVED_MESSAGE_AS_DELAYED]],
  ["531be66c", [...SINCE_531BE66C, ...STOP_WITHOUT_CODE, ...ARRIVED_MESSAGE_AS_DELAYED]],
]);
