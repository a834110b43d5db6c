import {
  type Check,
  either,
  flag,
  instant,
  later,
  listOf,
  mapOf,
  oneOf,
  readPlain,
  text,
  versionOf,
  wholeNumber,
} from "@mesh/input";
import type { Evidence } from "../model/decision.ts";
import type { ScheduleState } from "../model/state.ts";
import { adoptDefaults } from "./adopt-defaults.ts";
import { ScheduleStateError } from "./errors.ts";
import { findContradictions } from "./invariants.ts";
import { specShape } from "./spec.ts";

/**
 * Parses a stored schedule state, such as parsed JSON from a database. Every field is checked.
 * Throws a `ScheduleStateError` that lists every problem with its JSON pointer. For an unknown
 * version `v` it names the known versions. A state of version 1 adopts the present defaults.
 */
export function parseScheduleState(value: unknown): ScheduleState {
  return adoptDefaults(parseStored<ScheduleState>("schedule", value, stateShape));
}

/**
 * Parses stored evidence; pass it to `replayDecision`. Every field is checked, as is consistency
 * between fields. Throws like {@link parseScheduleState}.
 */
export function parseEvidence(value: unknown): Evidence {
  return parseStored<Evidence>("evidence", value, evidenceShape);
}

function parseStored<T>(what: string, value: unknown, shape: Check): T {
  const { copy, problems } = readPlain(value, shape);
  if (problems.length > 0) throw new ScheduleStateError(what, problems);
  return copy as T;
}

const count: Check = (value, pointer, problems) =>
  wholeNumber(1, Number.MAX_SAFE_INTEGER)(value, pointer, problems);

const intervalShape = /* @__PURE__ */ later(() =>
  mapOf({ firstAt: instant, lastAt: instant, count, countIsExact: flag }),
);

const stateShape = /* @__PURE__ */ later(() =>
  versionOf(
    [1, 2],
    mapOf(
      { v: count, uid: text, spec: specShape, generation: count, createdAt: instant },
      {
        lastScheduleAt: instant,
        effectiveFrom: instant,
        backlog: listOf(mapOf({ after: instant, through: instant, spec: specShape })),
        suspendedAt: instant,
        suspendedBy: oneOf(["spec"]),
        dueThrough: instant,
        start: mapOf({ setAt: instant }, { hasMoved: flag, ignoredAt: instant }),
        heldAt: instant,
        passedOver: intervalShape,
      },
    ),
  ),
);

const evidenceShape = /* @__PURE__ */ later(() => {
  const status = oneOf(["pending", "running", "stopping"]);
  const facts = mapOf(
    {
      v: count,
      rules: wholeNumber(1, 2),
      zoneData: text,
      schedule: stateShape,
      active: listOf(mapOf({ id: text, status }, { occurrenceAt: instant })),
      now: instant,
      baseAt: instant,
      due: listOf(instant),
      truncated: flag,
    },
    {
      expired: intervalShape,
      superseded: intervalShape,
      nextAt: instant,
      offsetMs: count,
      excluded: listOf(intervalShape),
      nextExcludedAt: instant,
      namesInUse: listOf(text),
      decided: listOf(either(instant, intervalShape)),
    },
  );
  return versionOf([1], (value, pointer, problems) => {
    facts(value, pointer, problems);
    if (problems.length === 0) findContradictions(value as Evidence, problems);
  });
});
