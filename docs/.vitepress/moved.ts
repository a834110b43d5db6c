/**
 * Where a released page or heading is today. Both sides are paths from docs/.
 *
 * A renamed page needs one entry, without an anchor. A section that keeps its heading and moves to
 * one other page of its folder needs none. For a dropped heading, name the closest section or page.
 */
export const moved: Readonly<Record<string, string>> = {
  "reference/compatibility.md#adding-a-release": "internals/releasing.md#adding-a-release",
  "internals/waits.md#the-first-wait-of-a-process": "internals/waits.md#when-promises-are-watched",
  "library/children.md#common-mistakes": "library/step-mistakes.md",
  "library/jobs.md#prevent-duplicates": "library/duplicates.md",
  "library/production.md#enqueue-returned-an-old-job": "library/duplicates.md",
  "library/production.md#schedules": "library/schedules.md",
  "library/production.md#troubleshooting": "library/troubleshooting.md",
  "library/schedules.md#timing": "library/schedule-timing.md",
  "pure/concurrency.md#errors-and-limits": "pure/concurrency-state.md#errors-and-limits",
  "pure/concurrency.md#guarantees": "pure/concurrency-state.md#guarantees",
  "pure/cron.md#dialects": "pure/cron-dialects.md",
  "pure/cron.md#functions": "reference/api/index.md",
  "pure/cron.md#time-zones": "pure/cron-time-zones.md",
  "pure/index.md#example": "pure/build-a-scheduler.md",
  "pure/jobs.md#errors-and-limits": "pure/jobs-state-machine.md#errors-and-limits",
  "pure/jobs.md#guarantees": "pure/jobs-lifecycle.md#guarantees",
};
