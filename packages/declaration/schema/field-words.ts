/** What an editor shows for a field. `pattern` must accept everything that the parser accepts. */
export interface FieldWords {
  readonly description: string;
  readonly examples: readonly unknown[];
  readonly default?: unknown;
  /** The types that the parser takes, if it converts some before it checks the shape. */
  readonly type?: readonly string[];
  readonly exclusiveMinimum?: number;
  readonly pattern?: string;
  readonly maxLength?: number;
}

export type MapWords = Readonly<Record<string, FieldWords>>;

export const DIGEST = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
export const LABEL = "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$";
export const PATH = "^/";
export const QUANTITY =
  "^\\+?([0-9]+\\.?[0-9]*|\\.[0-9]+)([numkMGTPE]|[KMGTPE]i|[eE][+-]?[0-9]+)?$";
export const CRON = "^[ \\t\\r\\n]*[0-9*/,-]+([ \\t]+[0-9*/,-]+){4}[ \\t\\r\\n]*$";

export const schedule: FieldWords = {
  description:
    "A cron expression with five fields: minute, hour, day of month, month, weekday (0 is " +
    "Sunday). All five must match, including both day fields. Names such as MON and macros such " +
    "as @daily are not allowed.",
  examples: ["0 3 * * *", "*/5 * * * *", "0 9 * * 1-5"],
  pattern: CRON,
  maxLength: 256,
};

export const place = {
  path: {
    description: "An absolute path in /var/lib/mesh/<module> or /etc/mesh/<module>.",
    examples: ["/var/lib/mesh/kometa", "/etc/mesh/kometa/config.yml"],
    pattern: "^/(var/lib|etc)/mesh/",
  },
  owner: {
    description: "The owner. Only the module's name is allowed, which is also the default.",
    examples: ["kometa"],
  },
} satisfies MapWords;

export const mode = {
  description:
    "The permissions: four octal digits in quotes, the first one 0. The setuid, setgid and " +
    "sticky bits and write permission for others are not allowed.",
  pattern: "^0[0-7]{2}[0145]$",
} as const;

export const image: FieldWords = {
  description: "The container image, pinned by its sha256 digest.",
  examples: [`ghcr.io/acme/kometa@sha256:${DIGEST}`],
  pattern: "^[^\\s$]+@sha256:[0-9a-f]{64}$",
};

export const command: FieldWords = {
  description: "The arguments for the container, instead of those in the image.",
  examples: [
    ["sync", "--all"],
    ["sh", "-c", "printf 'report\\n'"],
  ],
};

export const environment: FieldWords = {
  description:
    "Environment variables. Values must be strings, so put quotes around numbers and booleans. " +
    "Names that begin with MESH_ are reserved.",
  examples: [{ TZ: "Europe/Amsterdam", PORT: "8080" }],
};

export const resources: FieldWords = {
  description: "CPU and memory. Each value is both the request and the limit.",
  examples: [{ cpu: "500m", memory: "128Mi" }],
};

export const target: FieldWords = {
  description: "The path in the container. It must be absolute and not in /proc, /sys or /dev.",
  examples: ["/data"],
  pattern: PATH,
};

export const readOnly: FieldWords = {
  description: "If true, the container can read the volume but not write to it.",
  examples: [true],
  default: false,
};

export const seconds = (description: string, ...examples: readonly number[]): FieldWords => ({
  description,
  examples,
});

export const jitter: FieldWords = {
  description:
    "How much shorter each delay can be, as a fraction from 0 to 1. The delays of different Jobs " +
    "then differ, so that they do not all retry at the same time.",
  examples: [0.2],
  default: 0,
};

export const name = (what: string): FieldWords => ({
  description: `${what}: lower-case letters, digits, and hyphens between them.`,
  examples: ["atlas-report"],
  pattern: LABEL,
});

/** A quantity can also be a number. */
export const OR_NUMBER = { type: ["string", "number"], exclusiveMinimum: 0 } as const;

export const quantities: Readonly<Record<"cpu" | "memory", FieldWords>> = {
  cpu: {
    description: "The number of cores, or millicores with the suffix m. At most 1000 cores.",
    examples: ["100m", 0.5, 2],
    pattern: QUANTITY,
    ...OR_NUMBER,
  },
  memory: {
    description: "The number of bytes, with a suffix such as Mi or Gi.",
    examples: ["128Mi", "1Gi"],
    pattern: QUANTITY,
    ...OR_NUMBER,
  },
};
