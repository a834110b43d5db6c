import { deepStrictEqual } from "node:assert";
import * as fc from "fast-check";
import { it } from "vitest";
import {
  type ConcurrencyPolicy,
  createSchedule,
  decideSchedule,
  isScheduleSpecError,
  parseScheduleState,
  resumeSchedule,
  type ScheduleEdit,
  type ScheduleInput,
  type ScheduleSpec,
  type ScheduleState,
  suspendSchedule,
  updateSchedule,
} from "../src/index.ts";
import { spreadOffsetMs } from "../src/internal.ts";
import { running } from "./example-schedule.ts";

const MINUTE = 60_000;
/** Midnight comes after half an hour in Kolkata, and after six hours in UTC. */
const START = Date.parse("2027-02-01T18:00Z");

/** What each expression means, for a local minute of the day. */
const EXPRESSIONS: Readonly<Record<string, (minute: number) => boolean>> = {
  "*/20 * * * *": (minute) => minute % 20 === 0,
  "0 * * * *": (minute) => minute % 60 === 0,
  "45 */2 * * *": (minute) => minute % 120 === 45,
};

function occursAt(spec: ScheduleSpec, at: number): boolean {
  const local = at + (spec.timezone === "UTC" ? 0 : 330 * MINUTE);
  const startAt = spec.startAt === undefined ? 0 : Date.parse(spec.startAt);
  if (at < startAt || (spec.endAt !== undefined && at > Date.parse(spec.endAt))) return false;
  if (spec.excludedDates?.includes(new Date(local).toISOString().slice(0, 10))) return false;
  if (spec.everySeconds !== undefined) return (at - startAt) % (spec.everySeconds * 1000) === 0;
  return EXPRESSIONS[spec.schedule]?.((local / MINUTE) % 1440) === true;
}

const minutesAfterStart = (...minutes: number[]) =>
  fc.constantFrom(undefined, ...minutes.map((count) => START + count * MINUTE));

const changes: fc.Arbitrary<Partial<ScheduleInput>> = fc.oneof(
  fc
    .constantFrom(...Object.keys(EXPRESSIONS))
    .map((schedule) => ({ schedule, everySeconds: undefined })),
  fc
    .constantFrom(900, 2100)
    .map((everySeconds) => ({ schedule: "", everySeconds, dst: undefined })),
  fc.record({ timezone: fc.constantFrom("UTC", "Asia/Kolkata") }),
  fc.record({ startAt: minutesAfterStart(-7, 50, 130) }),
  fc.record({ endAt: minutesAfterStart(250, 500) }),
  fc.record({ excludedDates: fc.constantFrom([], ["2027-02-01"]) }),
  fc.record({ spreadSeconds: fc.constantFrom(0, 900, 7200) }),
);

const step = <const T extends string, V>(type: T, values: fc.Arbitrary<V>, weight: number) => ({
  weight,
  arbitrary: values.map((value) => ({ type, value })),
});

/** Time that passes without a decision is an outage, and a busy decision is a slow run. */
const histories = fc.array(
  fc.oneof(
    step("wait", fc.constantFrom(1, 5, 20, 45, 130), 5),
    step("decide", fc.record({ isBusy: fc.boolean() }), 2),
    step("edit", fc.tuple(changes, fc.constantFrom(undefined, undefined, true, false)), 5),
    step("suspend", fc.constant(undefined), 2),
    step("resume", fc.record({ catchUp: fc.constantFrom(false, false, true) }), 2),
  ),
  { minLength: 8, maxLength: 30 },
);

/** A schedule beside a list of the occurrences that it owes, which is kept minute by minute. */
interface World {
  state: ScheduleState;
  now: number;
  suspendedAt: number | undefined;
  /** The occurrences without a run, and whether each came due outside a suspension. */
  readonly owed: Map<number, boolean>;
}

it.each<ConcurrencyPolicy>(["Allow", "Forbid", "Replace", "Queue"])(
  "%s runs once what came due, under the timing of that moment, through edits and resumes (D2a)",
  async (concurrencyPolicy) => {
    const limits = fc.constantFrom(2, 100);
    const law = fc.property(changes, limits, histories, (first, missedScheduleLimit, history) => {
      const spec = { name: "a", schedule: "*/20 * * * *", missed: "All", ...first } as const;
      const state = createSchedule(
        { ...spec, concurrencyPolicy, missedScheduleLimit },
        { uid: "s1", now: START },
      );
      const world: World = { state, now: START, suspendedAt: undefined, owed: new Map() };
      for (const { type, value } of history) {
        const { now } = world;
        if (type === "wait") wait(world, value);
        else if (type === "decide") decide(world, value.isBusy);
        else if (type === "edit") update(world, { ...value[0], suspended: value[1] });
        else if (type === "suspend") store(world, suspendSchedule(world.state, { now }));
        else store(world, resumeSchedule(world.state, { now, ...value }), value.catchUp);
        for (const at of dueBy(world, world.suspendedAt ?? world.now)) world.owed.set(at, true);
      }
      store(world, resumeSchedule(world.state, { now: world.now }));
      wait(world, 120);
      while (decide(world, false) > 0);
      deepStrictEqual(dueBy(world, world.now), []);
    });
    await fc.assert(law, { numRuns: 200 });
  },
);

function dueBy({ owed, state }: World, time: number): readonly number[] {
  const through = time - spreadOffsetMs(state);
  return [...owed.keys()].filter((at) => at <= through);
}

function wait(world: World, minutes: number): void {
  for (let i = 0; i < minutes; i++) {
    world.now += MINUTE;
    if (occursAt(world.state.spec, world.now)) world.owed.set(world.now, false);
  }
}

/** Checks that a decision creates the oldest runs that are owed, and returns their number. */
function decide(world: World, isBusy: boolean): number {
  const { state, now } = world;
  const { outcomes, schedule } = decideSchedule(state, isBusy ? running("slow") : [], { now });
  const created = outcomes.flatMap((one) => (one.outcome === "create" ? one.at : []));
  deepStrictEqual(created, dueBy(world, now).slice(0, created.length));
  for (const at of created) world.owed.delete(at);
  world.state = schedule;
  return created.length;
}

function update(world: World, fields: Partial<ScheduleInput>): void {
  const { state, now } = world;
  try {
    store(world, updateSchedule(state, { ...state.spec, ...fields }, { now }));
  } catch (error) {
    const code = isScheduleSpecError(error) && error.diagnostics[0]?.code;
    if (code !== "timing.start-moves" && code !== "timing.never") throw error;
  }
}

/** Stores an edit, and checks that it passes over exactly what came due during a suspension. */
function store(world: World, { schedule, passedOver }: ScheduleEdit, catchUp = false): void {
  const skips = world.suspendedAt !== undefined && !schedule.spec.suspended && !catchUp;
  const skipped = skips ? dueBy(world, world.now).filter((at) => !world.owed.get(at)) : [];
  deepStrictEqual([passedOver?.firstAt, passedOver?.lastAt], [skipped[0], skipped.at(-1)]);
  for (const at of skipped) world.owed.delete(at);
  world.suspendedAt = schedule.spec.suspended ? (world.suspendedAt ?? world.now) : undefined;
  world.state = parseScheduleState(JSON.parse(JSON.stringify(schedule)));
}
