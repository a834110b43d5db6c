import {
  command,
  DIGEST,
  environment,
  jitter,
  type MapWords,
  name,
  OR_NUMBER,
  QUANTITY,
  quantities,
  readOnly,
  resources,
  schedule,
  seconds,
  target,
} from "./field-words.ts";

const jobTemplate: MapWords = {
  image: {
    description: "The container image. Pin it by digest for reproducible runs.",
    examples: [`docker.io/library/busybox@sha256:${DIGEST}`, "busybox:1.36"],
    pattern: "^[^\\s$]+$",
  },
  imagePullPolicy: {
    description:
      "When the image is pulled. By default :latest is pulled before every attempt, with the " +
      "local copy as fallback, and any other image only if it is missing.",
    examples: ["Always", "IfNotPresent", "Never"],
  },
  entrypoint: {
    description: "Replaces the image's entrypoint and default arguments. [] removes both.",
    examples: [["/bin/sh", "-c"]],
  },
  command,
  waitForBackground: {
    description: "Whether an attempt lasts until its background processes end. Needs /bin/sh.",
    examples: [true],
  },
  environment,
  resources: {
    ...resources,
    description: "The cpu and memory to reserve, by default 100m and 128Mi, and their limits.",
  },
  secrets: {
    description: "Secrets that the container can read as files in /run/secrets, or as variables.",
    examples: [[{ name: "db", key: "password", file: "db-password" }]],
  },
  placement: {
    description: "Conditions on the labels of the node. All of them must be true.",
    examples: [[{ key: "zone", operator: "equals", value: "ams" }]],
  },
  volumeClaims: {
    description: "Persistent volumes. A volume is created on first use, on that node.",
    examples: [[{ claim: "data", target: "/data" }]],
  },
  hostFolders: {
    description: "Folders that a host's policy offers. The Job waits for a node that has them all.",
    examples: [[{ name: "photos", target: "/photos", readOnly: true }]],
  },
  networks: {
    description: "Container networks that a host's policy offers, in place of the default network.",
    examples: [["database"]],
  },
  user: {
    description: "A user that a host's policy offers, in place of the namespace's account.",
    examples: ["backup"],
  },
  backoffLimit: {
    description:
      "The number of retries after a failure. With 0 there is only one attempt. " +
      "Default: 3 with a backoff other than None, and otherwise 0.",
    examples: [0, 2],
  },
  backoff: {
    description: "How long to wait between a failure and the next attempt. Default: no delay.",
    examples: [{ kind: "Exponential", delaySeconds: 10, maxSeconds: 600 }],
  },
  activeDeadlineSeconds: seconds(
    "The timeout for the whole Job, in seconds from its creation. The Job then fails.",
    3600,
  ),
  attemptDeadlineSeconds: seconds(
    "The timeout for one attempt, in seconds from its start. After that it is stopped and " +
      "counts as a failure.",
    600,
  ),
  disconnectToleranceSeconds: seconds(
    "How long an attempt keeps running on a node that cannot reach the server. The server sets " +
      "the default.",
    900,
  ),
  ttlSecondsAfterFinished: seconds(
    "The Job is deleted this many seconds after it finishes. Default: keepDays.jobs (7 days).",
    86_400,
  ),
  failurePolicy: {
    description: "Rules for failures that must not be retried, or must not be counted.",
    examples: [{ rules: [{ action: "Fail", onExitCodes: { in: [42] } }] }],
  },
};

/** What an editor shows for the fields of Jobs and CronJobs, by the title of the map. */
export const JOB_WORDS: Readonly<Record<string, MapWords>> = {
  Job: {
    kind: { description: "The kind of manifest. It is optional.", examples: ["Job"] },
    name: name("The Job's name"),
    ...jobTemplate,
  },
  jobTemplate,
  CronJob: {
    kind: { description: "The kind of manifest. It is optional.", examples: ["CronJob"] },
    name: {
      ...name("The schedule's name, at most 40 characters"),
      pattern: "^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$",
    },
    schedule: {
      description:
        "A cron expression. Without dialect it has five numeric fields, which must all match: " +
        "minute, hour, day of month, month, weekday (0 is Sunday).",
      examples: schedule.examples,
      maxLength: 256,
    },
    dialect: {
      description:
        "Reads schedule as this program does, with its names, macros, seconds, years and rule " +
        "for the two day fields. cron-parser is the library behind BullMQ and pg-boss.",
      examples: ["cron-parser", "vixie"],
    },
    everySeconds: {
      description: "An interval instead of schedule, counted from startAt or the Unix epoch.",
      examples: [15],
    },
    everyWeeks: {
      description:
        "Of the days that match schedule, only those in every nth week. " +
        "The first week begins on the local date of startAt, which is required.",
      examples: [2],
    },
    everyDays: {
      description:
        "Of the days that match schedule, only those on every nth calendar day. " +
        "The first is the local date of startAt, which is required.",
      examples: [3],
    },
    monthlyPosition: {
      description:
        "Of the days in each month that match schedule and are not excluded, only the nth. " +
        "A negative number counts from the end.",
      examples: [-1, 2],
    },
    excludedDates: {
      description: "At most 1000 dates without runs, as YYYY-MM-DD in the schedule's time zone.",
      examples: [["2027-12-25"]],
    },
    startAt: {
      description:
        "The inclusive lower bound of occurrences, with a UTC offset. " +
        "A value that moves with the clock from one apply to the next is ignored or refused.",
      examples: ["2027-01-01T00:00Z"],
    },
    endAt: {
      description: "The inclusive upper bound of occurrences, with a UTC offset.",
      examples: ["2030-01-01T00:00Z"],
    },
    spreadSeconds: {
      description: "Delays every run by a stable offset of less than this many seconds.",
      examples: [300],
      default: 0,
    },
    timezone: {
      description: "The IANA time zone of the schedule.",
      examples: ["UTC", "Europe/Belgrade"],
      default: "UTC",
    },
    dst: {
      description:
        "What happens to a fixed time that is skipped or repeated when clocks change. Once: " +
        "both occur once. Literal: a skipped time does not occur, a repeated time occurs twice.",
      examples: ["Literal"],
      default: "Once",
    },
    concurrencyPolicy: {
      description:
        "What happens if a new run is due while an earlier run is active. Allow: both run. " +
        "Forbid and Queue: runs start one after another. Replace: the earlier run is deleted, " +
        "and the new one starts when it has stopped. Skip: the new run is skipped. Supersede: " +
        "the earlier run is stopped, and only the newest starts.",
      examples: ["Forbid", "Skip"],
      default: "Allow",
    },
    missed: {
      description:
        "Which missed runs are still started: All, only the Latest, or None. " +
        "The default is All. With everySeconds or several runs a minute it is Latest, unless " +
        "the policy is Queue.",
      examples: ["Latest"],
    },
    missedScheduleLimit: {
      description: "How many missed runs are created at a time, the earliest first. 0 means 100.",
      examples: [100],
      default: 100,
    },
    startingDeadlineSeconds: seconds(
      "A missed run is no longer started after this many seconds, at least 1. " +
        "By default there is no limit.",
      300,
    ),
    suspended: {
      description: "If true, the schedule starts no runs.",
      examples: [true],
      default: false,
    },
    successfulJobsHistoryLimit: seconds(
      "How many successful Jobs to keep. Default: all within retention.",
      3,
    ),
    failedJobsHistoryLimit: seconds(
      "How many failed Jobs to keep. Default: all within retention.",
      3,
    ),
    jobTemplate: {
      description: "The Job that the schedule creates for each run, without a name.",
      examples: [{ image: `docker.io/library/busybox@sha256:${DIGEST}` }],
    },
  },
  "Job resources": {
    cpu: { ...quantities.cpu, default: "100m" },
    memory: { ...quantities.memory, default: "128Mi" },
    limits: {
      description: "The container's limits. An absent one equals the request, if that is set.",
      examples: [{ cpu: "none", memory: "1Gi" }],
    },
  },
  limits: {
    cpu: {
      description: "The cpu limit, or none for all that the host allows.",
      examples: [2, "none"],
      pattern: `^none$|${QUANTITY}`,
      ...OR_NUMBER,
    },
    memory: {
      description: "The memory limit, or none for all that the host allows.",
      examples: ["1Gi", "none"],
      pattern: `^none$|${QUANTITY}`,
      ...OR_NUMBER,
    },
  },
  secret: {
    name: { description: "The name of the secret.", examples: ["token"] },
    key: { description: "The key in the secret.", examples: ["password"], default: "value" },
    file: {
      description: "The name of the file in /run/secrets. Without env, it defaults to name.",
      examples: ["db-password"],
    },
    env: {
      description: "The name of an environment variable that gets the value.",
      examples: ["PGPASSWORD"],
    },
  },
  placement: {
    key: { description: "The key of the label.", examples: ["zone"] },
    operator: {
      description: "Whether the label must have this value (equals) or must not (not_equals).",
      examples: ["equals", "not_equals"],
    },
    value: { description: "The value of the label.", examples: ["ams"] },
  },
  "volume claim": {
    claim: name("The claim's name"),
    target,
    readOnly,
  },
  "host folder": { name: name("The folder's name in the host's policy"), target, readOnly },
  "backoff None": { kind: { description: "Retry immediately.", examples: ["None"] } },
  "backoff Constant": {
    kind: { description: "Wait the same time after each failure.", examples: ["Constant"] },
    delaySeconds: seconds("Seconds to wait.", 10),
    jitter,
  },
  "backoff Exponential": {
    kind: { description: "Wait longer after each failure.", examples: ["Exponential"] },
    delaySeconds: seconds("Seconds to wait after the first failure.", 10),
    factor: { ...seconds("The delay is multiplied by this after each failure.", 2), default: 2 },
    maxSeconds: seconds(
      "The maximum delay in seconds. By default 600, or none if delaySeconds is 600 or more.",
      600,
    ),
    jitter,
  },
  "backoff List": {
    kind: { description: "Wait the listed delays in turn.", examples: ["List"] },
    delaysSeconds: {
      description:
        "Seconds to wait after each failure. The last delay repeats. More than 3 delays need " +
        "a backoffLimit, which alone sets the number of retries.",
      examples: [[5, 300, 1800]],
    },
    jitter,
  },
  failurePolicy: {
    rules: {
      description: "The first rule that matches decides. If none matches, the failure is counted.",
      examples: [[{ action: "Ignore", onReasons: ["nodeLost"] }]],
    },
    maxIgnored: {
      description: "How many failures can be ignored. After that they are counted.",
      examples: [10],
      default: 10,
    },
  },
  "failure rule": {
    action: {
      description:
        "Fail: the Job fails without a retry. Ignore: it retries immediately, and the failure is " +
        "not counted. Count: it is retried as usual.",
      examples: ["Fail", "Ignore", "Count"],
    },
    onExitCodes: {
      description: "The exit codes that match: those in a list or those notIn it, but never 0.",
      examples: [{ in: [42] }],
    },
    onReasons: {
      description: "The reasons that match, with any exit code.",
      examples: [["nodeLost", "outOfMemory"]],
    },
  },
  onExitCodes: {
    in: { description: "Only these exit codes match.", examples: [[1, 2]] },
    notIn: { description: "All exit codes match except these and 0.", examples: [[42]] },
  },
};
