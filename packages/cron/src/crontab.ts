export { type CrontabOptions, convertCrontab } from "./crontab/convert.ts";
export type { CrontabLine } from "./crontab/lines.ts";
export { dialectStarts, type StartsOptions } from "./crontab/starts.ts";
export { type ConvertedTiming, convertTimings, type TimingLine } from "./crontab/timing.ts";
export type {
  CronDialect,
  CronExpression,
  Diagnostic,
  Instant,
  Position,
  Timing,
  When,
  Zoned,
  ZoneOffset,
  ZoneSource,
} from "./index.ts";
