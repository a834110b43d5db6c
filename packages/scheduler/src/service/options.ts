import type { FlowLimits } from "@mesh/concurrency";
import type { ZoneSource } from "@mesh/cron";
import { type Check, listOf, mapOf, numberFrom, wholeNumber } from "@mesh/input";
import type { Handlers } from "../api/jobs.ts";
import type { Authorize } from "../dashboard/routes.ts";
import type { SchedulerEvent } from "../model/events.ts";
import type { Middleware } from "../model/handler.ts";
import type { WorkByName } from "../model/handler-context.ts";
import { DEFAULT_INPUT_BYTES, MAX_INPUT_BYTES } from "../model/input.ts";
import type { Store } from "../stores/store.ts";
import { duration, durationMs } from "../validation/durations.ts";
import { callable, handlers } from "../validation/handlers.ts";
import { check, checkNames, nameUpTo, satisfying } from "../validation/input.ts";
import { queueLimits, queueMembers } from "../validation/queues.ts";
import { MAX_PREFETCH } from "../worker/pace.ts";

/** The options of `createScheduler`. */
export interface SchedulerOptions<W extends WorkByName = Handlers> {
  readonly store: Store;
  /** Handlers by name. A process that only enqueues needs none. */
  readonly work?: W | undefined;
  /** The limits of the queues that handlers name in `queue`; `{}` for a queue without limits. */
  readonly queues?: Readonly<Record<string, FlowLimits>> | undefined;
  /** Wraps each attempt of every handler, the first outermost. */
  readonly middleware?: readonly Middleware[] | undefined;
  /** Authorizes requests to `handler`. Without it, every request is refused. */
  readonly authorize?: Authorize | undefined;
  /**
   * Where the dashboard links a user whom `authorize` refuses, instead of asking for a token: a
   * path such as `/login?next=/jobs/`, or an http(s) URL. Anybody can read it.
   */
  readonly loginUrl?: string | undefined;
  /** The dashboard's title; `Mesh` by default. */
  readonly title?: string | undefined;
  /**
   * Fields of inputs, results, steps and progress that `handler` hides from display and search,
   * besides those that are named like credentials. Each is a name such as `pin` or the end of a
   * path such as `card.number`, in any case. They are stored, so all dashboards of the store hide
   * them from then on. `!token` shows a field that is hidden by default or by another process.
   * Errors and logs are masked too: values of three or more characters, also as JSON or
   * URL-encoded, and whatever follows a listed name, as in `pin=`.
   */
  readonly redact?: readonly string[] | undefined;
  /** Receives this scheduler's events. Without it, problems become process warnings. */
  readonly onEvent?: ((event: SchedulerEvent) => void) | undefined;
  /**
   * Retention in days of finished Jobs (7), occurrence outcomes (90) and evidence (30). A Job's own
   * TTL wins over its handler's `defaults`, which win over this. Within each, a setting for one
   * outcome wins over the general one, and only the general one applies to a cancelled Job. A
   * period that is not set is raised to the longest that another process of the store has set.
   */
  readonly keepDays?:
    | {
        readonly jobs?: number | undefined;
        /** These replace `jobs` for the Jobs of one status. */
        readonly succeeded?: number | undefined;
        readonly failed?: number | undefined;
        readonly ledger?: number | undefined;
        readonly evidence?: number | undefined;
      }
    | undefined;
  /**
   * The largest Job that this process can enqueue, as JSON with its options: from 256 KiB, the
   * default, to 8 MiB. Workers need not set it. Messages, results, calls in SQL and the templates
   * of schedules keep their own limits.
   */
  readonly maxInputBytes?: number | undefined;
  /** How long a Job's lease lasts without a heartbeat; 30 by default. */
  readonly leaseSeconds?: number | undefined;
  /** How long a handler may run after its signal is aborted; 20 by default. */
  readonly graceSeconds?: number | undefined;
  /** Time zone data; by default the newest of the package's, the system's and the runtime's. */
  readonly zones?: ZoneSource | undefined;
}

const days = numberFrom(0, 100_000);
const seconds = numberFrom(0.1, 1_000_000);

const fieldPath = satisfying(
  (value) =>
    typeof value === "string" &&
    value.length <= 200 &&
    value
      .replace(/^!/, "")
      .split(".")
      .every((name) => /^(?!\d+$|\$$|\s)[^*[\],]+(?<!\s)$/.test(name)),
  'a field name or path without wildcards or indexes, such as "password" or "card.number"',
);

/** A browser reads `//host` and `/\host` as another site, and drops control characters. */
const loginUrl = satisfying(
  (value) =>
    typeof value === "string" &&
    value.length <= 2_000 &&
    /^(\/(?!\/)|https?:\/\/[^/?#@]+(?=[/?#]|$))/i.test(value) &&
    !/[\s\\\p{C}]/u.test(value) &&
    URL.canParse(value, "http://localhost"),
  'a path such as "/login" or an http(s) URL, without spaces, backslashes or credentials',
);

const optionsShape = mapOf(
  {
    store: satisfying(
      (value) => Object(value)["~isStore"] === true,
      "what postgresStore(pool) or sqliteStore(file) of this version returns",
    ),
  },
  {
    work: handlers,
    queues: queueLimits,
    middleware: listOf(callable),
    authorize: callable,
    loginUrl,
    title: nameUpTo(100),
    redact: listOf(fieldPath),
    onEvent: callable,
    keepDays: mapOf(
      {},
      { jobs: days, succeeded: days, failed: days, ledger: days, evidence: days },
    ),
    maxInputBytes: wholeNumber(DEFAULT_INPUT_BYTES, MAX_INPUT_BYTES),
    leaseSeconds: seconds,
    graceSeconds: numberFrom(0, 1_000_000),
    zones: satisfying(
      (value) => typeof value === "object" || typeof value === "function",
      "a source of time zones",
    ),
  },
);

export function checkOptions(options: unknown): void {
  check(options, optionsShape, "invalid scheduler options");
  check(options, queueMembers, "invalid scheduler options");
}

export function checkRunDue(options: unknown): void {
  const shape = mapOf({}, { maxSeconds: duration, concurrency: wholeNumber(1, 100_000) });
  check(options, shape, "runDue received invalid options");
}

const prefetch: Check = (value, ...rest) => {
  if (typeof value !== "boolean") wholeNumber(1, MAX_PREFETCH)(value, ...rest);
};
const startShape = mapOf({}, { concurrency: wholeNumber(1, 100_000), prefetch });

export function checkStart(options: unknown): void {
  check(options, startShape, "invalid start options");
}

/** How a scheduler stops. */
export interface StopOptions {
  /** How long running handlers may continue before their signals are aborted; 25 by default. */
  readonly drainSeconds?: number | undefined;
}

/** Kubernetes kills a process 30 seconds after it asks it to stop. */
const DRAIN_SECONDS = 25;

/** Whoever passes such a name expects a drain of that length. */
const LIKE_AN_OPTION = /drain|grace|second|timeout|wait/i;

/**
 * The drain time that the argument of `stop` asks for. `stop` also serves as a callback, and then
 * receives a signal name, an exit code or an event: these are not options.
 */
export function drainMsOf(given: unknown): number {
  if (typeof given === "number" && given > 0) {
    const message = `stop ignores a number: call stop({ drainSeconds: ${given} })`;
    process.emitWarning(message, "SchedulerWarning");
  }
  if (typeof given !== "object" || given === null) return DRAIN_SECONDS * 1000;
  const isPlain = Object.getPrototypeOf(Object.getPrototypeOf(given) ?? Object.prototype) === null;
  const unknown = isPlain ? Object.keys(given).filter((name) => name !== "drainSeconds") : [];
  if (unknown.some((name) => LIKE_AN_OPTION.test(name)))
    checkNames("stop", given, ["drainSeconds"]);
  if (unknown.length > 0) {
    const message = `stop does not use ${unknown.join(", ")}: its only option is drainSeconds`;
    process.emitWarning(message, "SchedulerWarning");
  }
  const { drainSeconds = DRAIN_SECONDS } = given as StopOptions;
  check({ drainSeconds }, mapOf({ drainSeconds: duration }), "stop received invalid options");
  return durationMs(drainSeconds);
}
