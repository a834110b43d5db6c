import { CRON_DIALECTS } from "@mesh/cron";
import type { FailureRule } from "@mesh/jobs";
import { MAX_DELAYS } from "@mesh/jobs/internal";
import * as v from "valibot";

// The shapes of all manifests. The parser uses these schemas, and the published JSON Schema is
// generated from them. Strings with a syntax of their own, such as cron expressions, images and
// paths, are checked later, in `manifest/check-module.ts` and `manifest/check-job.ts`.

/** The keys that each kind of map can have, by the title of its schema. */
export const KNOWN_KEYS = new Map<string, readonly string[]>();

/**
 * The schema of a map that can have only these keys. `entries` gets no prototype, so that an
 * inherited name such as `toString` is not a known key.
 */
export function closedMap<const E extends v.ObjectEntries>(title: string, entries: E) {
  KNOWN_KEYS.set(title, Object.keys(entries));
  const own: E = Object.assign(Object.create(null), entries);
  return refuseLists(v.strictObject(own, title));
}

/** Wraps a map's schema so that it rejects arrays. Valibot would accept an empty array as a map. */
function refuseLists<const S extends v.GenericSchema>(schema: S): S {
  const run = schema["~run"];
  return {
    ...schema,
    "~run"(dataset: v.UnknownDataset, config: v.Config<v.BaseIssue<unknown>>) {
      const list = dataset.value;
      if (!Array.isArray(list)) return run.call(this, dataset, config);
      const refused = run.call(this, { value: null }, config);
      return { ...refused, issues: refused.issues?.map((issue) => ({ ...issue, input: list })) };
    },
  } as S;
}

export const text = v.string();
export const nonEmpty = v.pipe(v.string(), v.nonEmpty());
export const flag = v.boolean();
const MAX_SECONDS = 1_000_000_000;
export const whole = (least: number, most: number) =>
  v.pipe(v.number(), v.integer(), v.minValue(least), v.maxValue(most));
const real = (least: number, most: number) =>
  v.pipe(v.number(), v.minValue(least), v.maxValue(most));

const command = v.pipe(v.array(text), v.nonEmpty());
export const environment = refuseLists(v.record(v.string(), v.string()));
const quantities = { cpu: v.optional(text), memory: v.optional(text) };
export const resources = closedMap("resources", quantities);

export const directory = {
  type: v.literal("directory"),
  path: nonEmpty,
  mode: v.optional(text),
  owner: v.optional(nonEmpty),
};

export const file = {
  type: v.literal("file"),
  path: nonEmpty,
  mode: v.optional(text),
  content: text,
  owner: v.optional(nonEmpty),
};

export const volume = { source: nonEmpty, target: nonEmpty, readOnly: v.optional(flag) };

export const stepSecret = { name: nonEmpty, key: v.optional(nonEmpty), env: nonEmpty };

export const container = {
  type: v.literal("container"),
  name: nonEmpty,
  image: nonEmpty,
  command: v.optional(command),
  environment: v.optional(environment),
  secrets: v.optional(v.array(closedMap("step secret", stepSecret))),
  volumes: v.optional(v.array(closedMap("volume", volume))),
  resources: v.optional(resources),
  "run-once": v.optional(flag),
  schedule: v.optional(nonEmpty),
};

export const moduleSchema = closedMap("module", {
  kind: v.optional(v.literal("Module")),
  module: nonEmpty,
  version: v.literal(1),
  account: v.optional(nonEmpty),
  resources: v.array(
    v.variant("type", [
      closedMap("directory", directory),
      closedMap("file", file),
      closedMap("container", container),
    ]),
  ),
});

const seconds = real(0, MAX_SECONDS);
const jitter = v.optional(real(0, 1));

const backoff = v.variant("kind", [
  closedMap("backoff None", { kind: v.literal("None") }),
  closedMap("backoff Constant", { kind: v.literal("Constant"), delaySeconds: seconds, jitter }),
  closedMap("backoff Exponential", {
    kind: v.literal("Exponential"),
    delaySeconds: seconds,
    factor: v.optional(real(1, 100)),
    maxSeconds: v.optional(seconds),
    jitter,
  }),
  closedMap("backoff List", {
    kind: v.literal("List"),
    delaysSeconds: v.pipe(v.array(seconds), v.nonEmpty(), v.maxLength(MAX_DELAYS)),
    jitter,
  }),
]);

const exitCodes = v.pipe(v.array(whole(-0x8000_0000, 0xffff_ffff)), v.nonEmpty());

/** Both keys are optional here: `check-job.ts` requires exactly one, with a specific error code. */
const onExitCodes = closedMap("onExitCodes", {
  in: v.optional(exitCodes),
  notIn: v.optional(exitCodes),
}) as unknown as v.GenericSchema<NonNullable<FailureRule["onExitCodes"]>>;

const failureRule = closedMap("failure rule", {
  action: v.picklist(["Fail", "Ignore", "Count"]),
  onExitCodes: v.optional(onExitCodes),
  onReasons: v.optional(
    v.pipe(v.array(v.picklist(["nodeLost", "outOfMemory", "neverStarted"])), v.nonEmpty()),
  ),
});

const jobResources = closedMap("Job resources", {
  ...quantities,
  limits: v.optional(closedMap("limits", quantities)),
});

const jobTemplate = {
  image: nonEmpty,
  imagePullPolicy: v.optional(v.picklist(["Always", "IfNotPresent", "Never"])),
  entrypoint: v.optional(v.array(text)),
  command: v.optional(command),
  waitForBackground: v.optional(flag),
  environment: v.optional(environment),
  resources: v.optional(jobResources),
  secrets: v.optional(
    v.array(
      closedMap("secret", {
        name: nonEmpty,
        key: v.optional(nonEmpty),
        file: v.optional(nonEmpty),
        env: v.optional(nonEmpty),
      }),
    ),
  ),
  placement: v.optional(
    v.array(
      closedMap("placement", {
        key: nonEmpty,
        operator: v.picklist(["equals", "not_equals"]),
        value: text,
      }),
    ),
  ),
  volumeClaims: v.optional(
    v.array(
      closedMap("volume claim", {
        claim: nonEmpty,
        target: nonEmpty,
        readOnly: v.optional(flag),
      }),
    ),
  ),
  hostFolders: v.optional(
    v.array(
      closedMap("host folder", { name: nonEmpty, target: nonEmpty, readOnly: v.optional(flag) }),
    ),
  ),
  networks: v.optional(v.array(nonEmpty)),
  user: v.optional(nonEmpty),
  backoffLimit: v.optional(whole(0, 10_000)),
  backoff: v.optional(backoff),
  activeDeadlineSeconds: v.optional(whole(1, MAX_SECONDS)),
  attemptDeadlineSeconds: v.optional(whole(1, MAX_SECONDS)),
  disconnectToleranceSeconds: v.optional(whole(1, 86_400)),
  ttlSecondsAfterFinished: v.optional(whole(0, MAX_SECONDS)),
  failurePolicy: v.optional(
    closedMap("failurePolicy", {
      rules: v.array(failureRule),
      maxIgnored: v.optional(whole(0, 10_000)),
    }),
  ),
};

export const jobSchema = closedMap("Job", {
  kind: v.optional(v.literal("Job")),
  name: nonEmpty,
  ...jobTemplate,
});

export const cronJobSchema = closedMap("CronJob", {
  kind: v.optional(v.literal("CronJob")),
  name: nonEmpty,
  schedule: nonEmpty,
  dialect: v.optional(v.picklist(CRON_DIALECTS)),
  everySeconds: v.optional(whole(1, MAX_SECONDS)),
  everyWeeks: v.optional(whole(1, 1_000)),
  everyDays: v.optional(whole(1, 1_000)),
  monthlyPosition: v.optional(whole(-31, 31)),
  excludedDates: v.optional(v.array(text)),
  startAt: v.optional(nonEmpty),
  endAt: v.optional(nonEmpty),
  spreadSeconds: v.optional(whole(0, 86_400)),
  timezone: v.optional(nonEmpty),
  dst: v.optional(v.picklist(["Literal", "Once"])),
  concurrencyPolicy: v.optional(
    v.picklist(["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"]),
  ),
  missed: v.optional(v.picklist(["All", "Latest", "None"])),
  missedScheduleLimit: v.optional(whole(0, 10_000)),
  startingDeadlineSeconds: v.optional(whole(0, MAX_SECONDS)),
  suspended: v.optional(flag),
  successfulJobsHistoryLimit: v.optional(whole(0, MAX_SECONDS)),
  failedJobsHistoryLimit: v.optional(whole(0, MAX_SECONDS)),
  jobTemplate: closedMap("jobTemplate", jobTemplate),
});

/** A CronJob with `everySeconds`, whose `schedule` is absent or empty. */
export const intervalSchema = closedMap("CronJob", {
  ...cronJobSchema.entries,
  schedule: v.optional(text),
});
