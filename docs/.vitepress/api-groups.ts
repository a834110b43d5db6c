// The sections of the API reference for the four pure packages. Every export is in exactly one.

/** Section titles and the names of their exports, both in reading order. */
export type Groups = Readonly<Record<string, string>>;

const MAIN = "Main calls";
const TESTING = "Generating test data";

/** The sections of each generated page. */
export const apiGroups: Readonly<Record<string, Groups>> = {
  cron: {
    [MAIN]: `parseSchedule admitSchedule nextOccurrence occurrences matchesCron describeCron`,
    "Parsing and formatting": `safeParseSchedule parseCron safeParseCron admitCron isSatisfiable
      formatCron CRON_DIALECTS CronDialect ParseScheduleOptions CronSchedule CronExpression
      Recurrence DayRule`,
    "Finding occurrences": "previousOccurrence occurrencesBetween Zoned Horizon When Instant",
    "Intervals and calendars": `timetable describeTiming checkTiming Timing TimingInput Timetable
      Sequence`,
    "Time zones": "admitTimeZone isTimeZone localTime engineZones LocalTime ZoneSource ZoneOffset",
    "Handling errors": `CronSyntaxError isCronSyntaxError TimeZoneError isTimeZoneError ParseResult
      Diagnostic Position CronField`,
  },
  "cron-crontab": {
    "Converting a crontab": `convertCrontab convertTimings CrontabOptions CrontabLine TimingLine
      ConvertedTiming`,
    "Comparing with the original program": "dialectStarts StartsOptions",
    "Types of the main entry": `CronDialect CronExpression Timing Zoned ZoneSource ZoneOffset When
      Instant Diagnostic Position`,
  },
  "cron-tzif": { "Reading time zone files": "tzifZones TzifFiles ZoneSource ZoneOffset" },
  "cron-testing": {
    [TESTING]: "cronText cronExpression cronCase timeZoneName instantNear CronCase",
  },
  jobs: {
    [MAIN]: "nextRetry parseRetryAfter createJob transitionJob parseJobState",
    "Deciding a retry": `isLastAttempt Backoff FailurePolicy FailureRule NextRetryOptions
      NextRetry`,
    "Writing a spec": `JobPolicy JobSpec Resources ResourceLimits ImagePullPolicy SecretReference
      PlacementConstraint VolumeClaim HostFolder`,
    "Applying events": `parseJobEvent pendingEffects promoteJob archiveTasks Creation Transition
      JobEffect TransitionEvent JobEvent StopEvent RetryEvent SnoozeEvent CancelEvent TaskReport
      TaskBeginning TaskEnding IgnoredReason`,
    "Reading a Job's state": `currentTask assignableAt deadlineOf isTerminalJob isTerminalTask
      activeRun JobState Job JobStatus Task TaskStatus Snooze JobWaitFor RetryBudget ArchivedTasks
      ActiveRun Instant`,
    "Explaining a failure": `explainFailure explainJobReason failureReasonOf JobReason
      FailureReason`,
    "Handling errors": `JobSpecError isJobSpecError TransitionError isTransitionError StateError
      isStateError ErrorData Diagnostic Position`,
  },
  "jobs-testing": {
    [TESTING]: `jobPolicies jobSpecs jobNames backoffs failurePolicies jobEvents jobHistories
      jobStates JobHistory`,
  },
  concurrency: {
    [MAIN]: `checkSchedule createSchedule decideSchedule explainDecision updateSchedule
      parseScheduleState`,
    "Writing a spec": "ScheduleInput ScheduleSpec ConcurrencyPolicy MissedRuns DaylightSaving",
    "Committing a decision": `stopRequest DecideOptions ActiveRun Decision Outcome OutcomeReason
      Wake Interval ScheduleState Period StartOrigin Instant`,
    "Starting runs in turn": "decideTurns catchUpRuns TurnRun Turns",
    "Suspending and restoring": "suspendSchedule resumeSchedule restoreSchedule ScheduleEdit",
    "Recovering from a wrong clock": "recoverClock rememberDecided baseOf ClockRecovery DecidedRow",
    "Previewing a schedule": "nextOccurrenceOf simulate SimulatedStep",
    "Explaining what happened": `explainReason explainOccurrence replayDecision parseEvidence
      Evidence`,
    "Limiting concurrency and rates": `decideStarts checkFlowLimits FlowLimits FlowFacts FlowUsage
      LimitChanges GroupLimits GroupLimitChanges StartDecision`,
    "Handling errors": `ScheduleSpecError isScheduleSpecError ScheduleStateError
      isScheduleStateError Diagnostic`,
  },
  "concurrency-testing": {
    [TESTING]: `scheduleSpecs scheduleStates scheduleEvents activeRuns cronTexts timeZones instants
      ScheduleEvent`,
  },
  declaration: {
    [MAIN]: "parseManifest safeParseManifest scheduleFromManifest renderDeclaration planApply",
    "Reading a manifest": `containerKind Manifest JobManifest CronJobManifest JobTemplate
      ModuleManifest ModuleResource DirectoryResource FileResource ContainerResource
      ContainerResources ContainerKind Volume`,
    "Comparing manifests": "compareManifests ManifestComparison ManifestChange",
    "Parsing images and quantities": `parseImageReference safeParseImageReference parseQuantity
      safeParseQuantity ImageReference CpuQuantity MemoryQuantity`,
    "Planning the changes to a host": `emptyAppliedState recordStep isCurrent resourceKey
      scheduleFromContainer Plan PlanStep DeclaredStep RemoveStep StepPlace AppliedState
      AppliedResource HostDeclaration HostModule HostResource HostDirectory HostFile HostContainer
      HostVolume`,
    "Enforcing host limits": "checkBound safeParseDeclaration HostBound",
    "Handling errors": "DeclarationError isDeclarationError ParseResult Diagnostic Position",
  },
  "declaration-yaml": {
    "Reading YAML": `parseManifestYaml parseManifestsYaml formatDiagnostic YamlOptions ParsedYaml
      ParsedYamls LocatedDiagnostic SourceDiagnostic`,
    "Writing YAML": "formatManifestYaml formatYaml",
  },
  "declaration-testing": {
    [TESTING]: `manifests jobManifests cronJobManifests moduleManifests containers schedules
      pinnedImages labels declarations appliedStates`,
  },
};

/** Whether a generated page belongs to a pure package, and so must group its exports. */
export const isGrouped = (page: string): boolean =>
  /^(cron|jobs|concurrency|declaration)(-|$)/.test(page);

export const namesIn = (group: string): string[] => group.match(/\S+/g) ?? [];

/** What is wrong with the groups of a page that has these exports. */
export function groupProblems(groups: Groups, exported: readonly string[]): string[] {
  const listed = Object.values(groups).flatMap(namesIn);
  const problems = listed.flatMap((name, index) => {
    if (!exported.includes(name)) return `${name} is in a group, but is not exported`;
    return listed.indexOf(name) < index ? `${name} is listed twice` : [];
  });
  const unlisted = exported.filter((name) => !listed.includes(name));
  return [...problems, ...unlisted.map((name) => `${name} has no group`)];
}
