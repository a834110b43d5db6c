import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { parseManifest } from "@mesh/declaration";
import { describe, expect, it } from "vitest";
import { toKubernetes } from "../src/index.ts";
import { at, IMAGE } from "./manifests.ts";

/** A field's value before and after, and the other fields that it needs, by their paths. */
type Change = readonly [before: unknown, after: unknown, context?: Record<string, unknown>];
/** A string says why the field cannot change what runs. */
type Changes = Readonly<Record<string, Change | string>>;

const OTHER_IMAGE = IMAGE.replace("kometa", "other");
const START = { startAt: "2027-01-01T00:00Z" };
const SECRET = { secrets: [{ name: "a" }] };
const RULE = { placement: [{ key: "zone", operator: "equals", value: "a" }] };
const CLAIM = { volumeClaims: [{ claim: "a", target: "/a" }] };
const FOLDER = { hostFolders: [{ name: "a", target: "/a" }] };
const BACKOFF = { backoff: { kind: "Exponential", delaySeconds: 1, factor: 2, maxSeconds: 60 } };
const IGNORE = {
  activeDeadlineSeconds: 60,
  failurePolicy: { rules: [{ action: "Ignore", onExitCodes: { in: [1] } }] },
};
const FAIL = { failurePolicy: { rules: [{ action: "Fail" }] } };

const DOCUMENT: Changes = { $schema: "only editors read it", kind: "it selects the schema" };

const TEMPLATE: Changes = {
  image: [IMAGE, OTHER_IMAGE],
  imagePullPolicy: [undefined, "Never"],
  entrypoint: [undefined, ["a"]],
  command: [undefined, ["a"]],
  waitForBackground: [false, true],
  environment: [{ A: "1" }, { A: "2" }],
  "resources.cpu": [undefined, "2"],
  "resources.memory": [undefined, "1Gi"],
  "resources.limits.cpu": [undefined, "2"],
  "resources.limits.memory": [undefined, "1Gi"],
  "secrets.0.name": ["a", "b", SECRET],
  "secrets.0.key": [undefined, "b", SECRET],
  "secrets.0.file": [undefined, "b", SECRET],
  "secrets.0.env": ["A", "B", SECRET],
  "placement.0.key": ["a", "b", RULE],
  "placement.0.operator": ["equals", "not_equals", RULE],
  "placement.0.value": ["a", "b", RULE],
  "volumeClaims.0.claim": ["a", "b", CLAIM],
  "volumeClaims.0.target": ["/a", "/b", CLAIM],
  "volumeClaims.0.readOnly": [false, true, CLAIM],
  "hostFolders.0.name": ["a", "b", FOLDER],
  "hostFolders.0.target": ["/a", "/b", FOLDER],
  "hostFolders.0.readOnly": [false, true, FOLDER],
  networks: [undefined, ["a"]],
  user: "the option user gives its ids",
  backoffLimit: [1, 2],
  "backoff.kind": ["Constant", "Exponential", { backoff: { delaySeconds: 1 } }],
  "backoff.delaySeconds": [1, 2, BACKOFF],
  "backoff.delaysSeconds": [[1], [2], { backoff: { kind: "List" } }],
  "backoff.factor": [2, 3, BACKOFF],
  "backoff.maxSeconds": [60, 90, BACKOFF],
  "backoff.jitter": [0, 0.5, BACKOFF],
  activeDeadlineSeconds: [60, 90],
  attemptDeadlineSeconds: [60, 90],
  disconnectToleranceSeconds: [60, 90],
  ttlSecondsAfterFinished: [60, 90],
  "failurePolicy.rules.0.action": ["Fail", "Count", IGNORE],
  "failurePolicy.rules.0.onExitCodes.in": [[1], [2], FAIL],
  "failurePolicy.rules.0.onExitCodes.notIn": [[1], [2], FAIL],
  "failurePolicy.rules.0.onReasons": [["nodeLost"], ["outOfMemory"], FAIL],
  "failurePolicy.maxIgnored": [1, 2, IGNORE],
};

const SCHEDULE: Changes = {
  schedule: ["0 9 * * *", "0 8 * * *"],
  dialect: ["vixie", "cloudflare"],
  everySeconds: [60, 90, { schedule: "" }],
  everyWeeks: [2, 3, START],
  everyDays: [2, 3, { ...START, schedule: "0 9 * * *" }],
  monthlyPosition: [1, 2],
  excludedDates: [undefined, ["2027-01-01"]],
  startAt: [undefined, START.startAt],
  endAt: [undefined, START.startAt],
  spreadSeconds: [undefined, 60],
  timezone: ["Asia/Tokyo", "Europe/Paris"],
  dst: ["Literal", "Once", { timezone: "Europe/Paris", schedule: "30 2 * * *" }],
  concurrencyPolicy: ["Forbid", "Skip", { startingDeadlineSeconds: 900 }],
  missed: ["Latest", "None", { startingDeadlineSeconds: 900 }],
  missedScheduleLimit: [5, 6],
  startingDeadlineSeconds: [600, 900],
  suspended: [false, true],
  successfulJobsHistoryLimit: [5, 6],
  failedJobsHistoryLimit: [5, 6],
};

const HOME = "/etc/mesh/shop";
const OWN_NAME = "it can only be the module's name";
const STEP_SECRET = { "resources.2.secrets": [{ name: "a", env: "A" }] };

const MODULE: Changes = {
  module: ["shop", "other", { resources: [{ type: "container", name: "a", image: IMAGE }] }],
  version: "it can only be 1",
  account: OWN_NAME,
  "resources.0.type": "it selects the schema",
  "resources.0.path": [`${HOME}/a`, `${HOME}/b`, { "resources.2.volumes": [] }],
  "resources.0.mode": [undefined, "0700"],
  "resources.0.owner": OWN_NAME,
  "resources.1.type": "it selects the schema",
  "resources.1.path": [`${HOME}/a`, `${HOME}/b`],
  "resources.1.mode": [undefined, "0600"],
  "resources.1.content": ["a", "b"],
  "resources.1.owner": OWN_NAME,
  "resources.2.type": "it selects the schema",
  "resources.2.name": ["a", "b"],
  "resources.2.image": [IMAGE, OTHER_IMAGE],
  "resources.2.command": [undefined, ["a"]],
  "resources.2.environment": [{ A: "1" }, { A: "2" }],
  "resources.2.secrets.0.name": ["a", "b", STEP_SECRET],
  "resources.2.secrets.0.key": [undefined, "b", STEP_SECRET],
  "resources.2.secrets.0.env": ["A", "B", STEP_SECRET],
  "resources.2.volumes.0.source": [HOME, `${HOME}/sub`],
  "resources.2.volumes.0.target": ["/a", "/b"],
  "resources.2.volumes.0.readOnly": [false, true],
  "resources.2.resources.cpu": [undefined, "2"],
  "resources.2.resources.memory": [undefined, "1Gi"],
  "resources.2.run-once": [false, true, { "resources.2.schedule": undefined }],
  "resources.2.schedule": ["0 9 * * *", "0 8 * * *", { "resources.2.run-once": undefined }],
};

const moduleWith = (kind: object): object => ({
  module: "shop",
  version: 1,
  resources: [
    { type: "directory", path: HOME },
    { type: "file", path: `${HOME}/file`, content: "" },
    {
      type: "container",
      name: "a",
      image: IMAGE,
      volumes: [{ source: HOME, target: "/a" }],
      ...kind,
    },
  ],
});

const NAMED: Changes = { ...DOCUMENT, name: ["a", "b"] };
const SERVICE_SECRETS = Object.keys(MODULE)
  .filter((field) => field.includes("secrets"))
  .map((field) => [field, "a service cannot have secrets"]);

const KINDS: readonly (readonly [title: string, schema: string, base: object, Changes])[] = [
  ["a Job", "Job", { name: "a", image: IMAGE }, { ...NAMED, ...TEMPLATE }],
  [
    "a CronJob",
    "CronJob",
    { name: "a", schedule: "0 9 * * 2", jobTemplate: { image: IMAGE } },
    { ...NAMED, ...SCHEDULE, ...inTemplate(TEMPLATE) },
  ],
  ["a scheduled step", "Module", moduleWith({ schedule: "0 9 * * *" }), { ...DOCUMENT, ...MODULE }],
  ["a run-once step", "Module", moduleWith({ "run-once": true }), { ...DOCUMENT, ...MODULE }],
  [
    "a service",
    "Module",
    moduleWith({}),
    { ...DOCUMENT, ...MODULE, ...Object.fromEntries(SERVICE_SECRETS) },
  ],
];

const OPTIONS = {
  now: Date.parse(START.startAt),
  user: { uid: 1000, gid: 1000 },
  claims: { [HOME]: "data" },
  accept: ["backlog", "failure-policy", "no-equal", "schedule"].map((one) => `kubernetes.${one}`),
};

interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly then?: Schema;
  readonly allOf?: readonly Schema[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly $ref?: string;
}

const SCHEMAS: unknown = JSON.parse(
  readFileSync(new URL("../../declaration/schema/manifest.json", import.meta.url), "utf8"),
);

describe.each(KINDS)("%s", (_, schema, base, changes) => {
  it("has a change listed for each field of its JSON Schema", () => {
    const fields = fieldsOf({ $ref: `#/definitions/${schema}` }, []);
    expect(Object.keys(changes).sort()).toEqual([...new Set(fields)].sort());
  });

  const rows = Object.entries(changes).filter(([, change]) => typeof change !== "string");
  it.each(rows)("exports or reports a change of %s", (field, change) => {
    const [before, after, context] = change as Change;
    const [old, next] = [before, after].map((value) =>
      toKubernetes(parseManifest(withFields(base, { ...context, [field]: value })), OPTIONS),
    );
    // A warning that every Job or container gets does not explain one field.
    const pointers = (next?.diagnostics ?? [])
      .map(({ pointer = "" }) => pointer.slice(1).replaceAll("/", "."))
      .filter(
        (pointer) => pointer === field || /(^|\.)(backoff|hostFolders|rules\.0)$/.test(pointer),
      );
    const isReported = pointers.some((pointer) => `${field}.`.startsWith(`${pointer}.`));
    expect(isReported || !isDeepStrictEqual(old?.objects, next?.objects)).toBe(true);
  });
});

/** The paths of a schema's fields. The types of a module's resources have the indexes 0 to 2. */
function fieldsOf(schema: Schema, path: readonly string[]): readonly string[] {
  const { $ref, properties = {}, items, then, allOf = [], anyOf = [], oneOf = [] } = schema;
  if ($ref !== undefined) return fieldsOf(at(SCHEMAS, ...$ref.split("/").slice(1)) as Schema, path);
  const type = at(properties, "type", "const");
  const index = ["directory", "file", "container"].indexOf(type as string);
  const own = index === -1 ? path : path.with(-1, String(index));
  return [
    ...[...allOf, ...anyOf, ...oneOf, then ?? []].flat().flatMap((one) => fieldsOf(one, own)),
    ...(items === undefined ? [] : fieldsOf(items, [...own, "0"])),
    ...Object.entries(properties).flatMap(([key, value]) => {
      const inner = fieldsOf(value, [...own, key]);
      return inner.length > 0 ? inner : [[...own, key].join(".")];
    }),
  ];
}

function inTemplate(changes: Changes): Changes {
  const prefixed = <T>(fields: Readonly<Record<string, T>>) =>
    Object.entries(fields).map(([field, value]) => [`jobTemplate.${field}`, value] as const);
  return Object.fromEntries(
    prefixed(changes).map(([field, change]) => {
      if (typeof change === "string") return [field, change];
      const [before, after, context = {}] = change;
      return [field, [before, after, Object.fromEntries(prefixed(context))]];
    }),
  );
}

function withFields(base: object, fields: Readonly<Record<string, unknown>>): unknown {
  const copy = structuredClone(base) as Record<string, unknown>;
  for (const [field, value] of Object.entries(fields)) {
    const keys = field.split(".");
    let holder = copy;
    for (const key of keys.slice(0, -1)) {
      holder[key] ??= {};
      holder = holder[key] as Record<string, unknown>;
    }
    holder[keys.at(-1) ?? ""] = structuredClone(value);
  }
  return JSON.parse(JSON.stringify(copy));
}
