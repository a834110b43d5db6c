export { type AttentionText, describeAttention } from "./attention.ts";
export { formatCount } from "./count.ts";
export { formatDuration } from "./duration.ts";
export { describePause, FOREVER } from "./pause.ts";
export type {
  Activity,
  ActivitySeries,
  Backlog,
  BacklogCause,
  BulkStep,
  ChartRange,
  FailureGroup,
  FailureGroups,
  GroupLoad,
  GroupName,
  HandlerOverview,
  HandlerPause,
  JobList,
  JobTotals,
  LimitUse,
  Overview,
  Percentiles,
  StatusCounts,
  WorkerRow,
} from "./queue.ts";
export type {
  About,
  At,
  Attempt,
  Attention,
  ContainerStrip,
  JobLink,
  JobPage,
  JobRow,
  JobStatus,
  Mark,
  Pause,
  QueueJobPage,
  RunRow,
  ScheduleRow,
  Strips,
} from "./responses.ts";
