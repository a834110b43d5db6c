import * as fc from "fast-check";
import {
  type ActiveRun,
  type ConcurrencyPolicy,
  createSchedule,
  type Instant,
  type ScheduleSpec,
  type ScheduleState,
} from "./index.ts";

if (typeof fc.stringMatching !== "function") {
  throw new Error(
    `@mesh/concurrency/testing needs fast-check 3.10 or later, found ${fc.__version}`,
  );
}

const policies = ["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"] as const;
const minute = 60_000;

/** 2026-10-13T00:00Z. The generated instants are in the weeks around it. */
const origin = 1_791_849_600_000;

/** Cron expressions. Some match every few minutes, others only on a few days of the year. */
export function cronTexts(): fc.Arbitrary<string> {
  return fc.oneof(
    fc.constantFrom("* * * * *", "*/5 * * * *", "0 * * * *", "30 2 * * *", "0 9 * * 1-5"),
    fc
      .tuple(
        fc.constantFrom("*", "*/2", "*/7", "0", "5,35", "10-20/3"),
        fc.constantFrom("*", "*/6", "9", "2,14", "22-23"),
        fc.constantFrom("*", "1,15", "*/10", "13-14"),
        fc.constantFrom("*", "2", "10-12"),
        fc.constantFrom("*", "1-5", "0"),
      )
      .map((fields) => fields.join(" ")),
  );
}

/** IANA time zones, some with clock changes and some with offsets of half an hour. */
export function timeZones(): fc.Arbitrary<string> {
  return fc.constantFrom(
    "UTC",
    "Europe/Belgrade",
    "America/New_York",
    "Australia/Lord_Howe",
    "Asia/Kolkata",
  );
}

/** Building this arbitrary takes 20 ms, so it is built once. */
let names: fc.Arbitrary<string> | undefined;

/** Specs that `createSchedule` accepts. With `policy`, all have this concurrency policy. */
export function scheduleSpecs(
  fixed: { policy?: ConcurrencyPolicy | undefined } = {},
): fc.Arbitrary<ScheduleSpec> {
  const policy =
    fixed.policy === undefined ? fc.constantFrom(...policies) : fc.constant(fixed.policy);
  names ??= fc.stringMatching(/^[a-z][a-z0-9]{0,8}(-[a-z0-9]{1,8})?$/);
  return fc.record(
    {
      name: names,
      schedule: cronTexts(),
      timezone: timeZones(),
      dst: fc.constantFrom("Literal", "Once"),
      concurrencyPolicy: policy,
      missed: fc.constantFrom("All", "All", "Latest", "None"),
      missedScheduleLimit: fc.constantFrom(-1, 0, 1, 2, 3, 10, 100),
      startingDeadlineSeconds: fc.constantFrom(1, 30, 60, 90, 600, 7200),
      suspended: fc.constantFrom(false, false, false, true),
      successfulJobsHistoryLimit: fc.nat(5),
      failedJobsHistoryLimit: fc.nat(5),
    },
    { requiredKeys: ["name", "schedule", "concurrencyPolicy"] },
  );
}

/** Instants within a week of 2026-10-13T00:00Z. Some are whole minutes. */
export function instants(): fc.Arbitrary<Instant> {
  const offset = fc.integer({ min: -10_000, max: 10_000 });
  const rest = fc.constantFrom(0, 0, 1, 59_999, 30_500);
  return fc.tuple(offset, rest).map(([minutes, ms]) => origin + minutes * minute + ms);
}

/** Schedules as they are stored: some are new, some have a checkpoint, some were edited. */
export function scheduleStates(
  fixed: { policy?: ConcurrencyPolicy | undefined } = {},
): fc.Arbitrary<ScheduleState> {
  return fc
    .record({
      spec: scheduleSpecs(fixed),
      now: instants(),
      checkpoint: fc.option(fc.nat(3000), { nil: undefined }),
      edit: fc.option(fc.nat(3000), { nil: undefined }),
    })
    .map(
      ({ spec, now, checkpoint, edit }): ScheduleState => ({
        ...createSchedule(spec, { uid: "generated", now }),
        ...(checkpoint === undefined
          ? {}
          : { lastScheduleAt: Math.floor(now / minute) * minute + checkpoint * minute }),
        ...(edit === undefined ? {} : { effectiveFrom: now + edit * minute }),
      }),
    );
}

/** Lists of at most three runs with different ids, in any status. */
export function activeRuns(): fc.Arbitrary<readonly ActiveRun[]> {
  const status = fc.constantFrom("pending", "running", "stopping");
  return fc
    .array(fc.record({ status, occurrenceAt: instants() }, { requiredKeys: ["status"] }), {
      maxLength: 3,
    })
    .map((runs) => runs.map((run, i) => ({ id: `run-${i}`, ...run })));
}

/** Something that happens to a schedule, or to the clock that it follows. */
export type ScheduleEvent =
  | { readonly type: "tick"; readonly seconds: number }
  | { readonly type: "clockBack"; readonly seconds: number }
  | { readonly type: "runEnds"; readonly which: number }
  | { readonly type: "trigger" }
  | { readonly type: "suspend" }
  | { readonly type: "resume"; readonly catchUp: boolean }
  | { readonly type: "edit"; readonly schedule: string };

/** Sequences of at most 40 events. The most frequent event is a `tick`: time passes. */
export function scheduleEvents(): fc.Arbitrary<readonly ScheduleEvent[]> {
  const tick = fc
    .constantFrom(1, 20, 60, 61, 150, 400, 3600)
    .map((seconds): ScheduleEvent => ({ type: "tick", seconds }));
  return fc.array(
    fc.oneof(
      { weight: 6, arbitrary: tick },
      { weight: 3, arbitrary: fc.nat(3).map((which) => ({ type: "runEnds", which }) as const) },
      {
        weight: 1,
        arbitrary: fc
          .constantFrom(10, 90, 3600)
          .map((seconds) => ({ type: "clockBack", seconds }) as const),
      },
      { weight: 1, arbitrary: fc.constant({ type: "trigger" } as const) },
      { weight: 1, arbitrary: fc.constant({ type: "suspend" } as const) },
      {
        weight: 1,
        arbitrary: fc.boolean().map((catchUp) => ({ type: "resume", catchUp }) as const),
      },
      {
        weight: 1,
        arbitrary: cronTexts().map((schedule) => ({ type: "edit", schedule }) as const),
      },
    ),
    { maxLength: 40 },
  );
}
