// The sections of the API reference for the four pure packages. Every export is in exactly one.

/** Section titles and the names of their exports, both in reading order. */
export type Groups = Readonly<Record<string, string>>;

/** The title of a page's last section, with the exports that most programs do not need. */
export const ENGINE = "Building an engine";

/** The doc comment of each export in that section has this sentence, so that editors show it. */
export const ENGINE_NOTE = "For building an engine, such as a scheduler, a queue or an agent.";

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
    "Deciding a retry": `retryDelaySeconds isLastAttempt RetryPolicy Backoff FailurePolicy
      FailureRule NextRetryOptions NextRetry`,
    "Writing a spec": `JobPolicy JobSpec Resources ResourceLimits ImagePullPolicy SecretReference
      PlacementConstraint VolumeClaim HostFolder`,
    "Applying events": `parseJobEvent pendingEffects promoteJob Creation Transition JobEffect
      TransitionEvent JobEvent StopEvent RetryEvent SnoozeEvent CancelEvent TaskReport
      TaskBeginning TaskEnding IgnoredReason`,
    "Reading a Job's state": `currentTask assignableAt deadlineOf isTerminalJob isTerminalTask
      activeRun JobState Job JobStatus Task TaskStatus Snooze JobWaitFor RetryBudget ArchivedTasks
      ActiveRun Instant`,
    "Explaining a failure": `explainFailure explainJobReason failureReasonOf JobReason
      FailureReason`,
    "Handling errors": `JobSpecError isJobSpecError TransitionError isTransitionError StateError
      isStateError ErrorData Diagnostic Position`,
    [ENGINE]: `decideStart lateSuccess crashIsolationMs decideDependencies decideChildren
      decideApplication archiveTasks attemptEnvironment runEnvironment StartFacts Dependency
      DependencyFailurePolicy DependencyDecision ChildrenFacts JobApplication RunFacts`,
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
      Wake Interval ScheduleState Instant`,
    "Suspending and restoring": "suspendSchedule resumeSchedule restoreSchedule ScheduleEdit",
    "Previewing a schedule": "nextOccurrenceOf dueSet simulate DueSet SimulatedStep",
    "Explaining what happened": `explainReason explainOccurrence explainWait replayDecision
      parseEvidence Evidence RunTimes`,
    "Limiting concurrency and rates": `decideStarts checkFlowLimits FlowLimits FlowFacts FlowUsage
      StartDecision Debounce WaitReason`,
    "Handling errors": `ScheduleSpecError isScheduleSpecError ScheduleStateError
      isScheduleStateError Diagnostic`,
    [ENGINE]: `recoverClock rememberDecided resetCheckpoint baseOf spreadOffsetMs overrunAt
      startableRuns policyBesideRequestedRun occurrenceName triggerName backfillName rerunName
      scheduleOfRun secondsSuffix mayHaveSeconds resolveOccurrence compareQueued debouncedDueAt
      decideWait decideBacklog dealStarts carryStarts ClockRecovery DecidedRow QueuePosition
      WaitFacts DueJobs BacklogDecision CountedStarts RateChange`,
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
    "Planning the changes to a host": `emptyAppliedState recordStep isCurrent Plan PlanStep
      DeclaredStep RemoveStep StepPlace AppliedState AppliedResource HostDeclaration HostModule
      HostResource HostDirectory HostFile HostContainer HostVolume`,
    "Handling errors": "DeclarationError isDeclarationError ParseResult Diagnostic Position",
    [ENGINE]: "checkBound safeParseDeclaration scheduleFromContainer resourceKey HostBound",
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

/** What is wrong with a page's groups. `comments` has the doc comment of each export, by name. */
export function groupProblems(groups: Groups, comments: ReadonlyMap<string, string>): string[] {
  const listed = Object.values(groups).flatMap(namesIn);
  const forEngines = namesIn(groups[ENGINE] ?? "");
  const problems = listed.flatMap((name, index) => {
    if (!comments.has(name)) return `${name} is in a group, but is not exported`;
    return listed.indexOf(name) < index ? `${name} is listed twice` : [];
  });
  for (const [name, comment] of comments) {
    const hasNote = comment.replace(/\s+/g, " ").includes(ENGINE_NOTE);
    if (!listed.includes(name)) problems.push(`${name} has no group`);
    else if (hasNote && !forEngines.includes(name)) problems.push(`${name} belongs in ${ENGINE}`);
    else if (!hasNote && forEngines.includes(name)) {
      problems.push(`the doc comment of ${name} must say: ${ENGINE_NOTE}`);
    }
  }
  if (forEngines.length > 0 && Object.keys(groups).at(-1) !== ENGINE) {
    problems.push(`${ENGINE} must be the last group`);
  }
  return problems;
}
