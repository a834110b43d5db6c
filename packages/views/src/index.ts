export { type AttentionText, describeAttention } from "./attention.ts";
export { formatDuration } from "./duration.ts";
export { describePause, FOREVER } from "./pause.ts";
export type {
  About,
  At,
  Attempt,
  Attention,
  ContainerStrip,
  JobPage,
  JobRow,
  JobStatus,
  Mark,
  Pause,
  RunRow,
  ScheduleRow,
  Strips,
} from "./responses.ts";
