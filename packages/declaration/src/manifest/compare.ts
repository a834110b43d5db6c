import { defaultMissed } from "@mesh/concurrency/internal";
import { admitSchedule, safeParseCron } from "@mesh/cron";
import { isPlainMap, parseInstant, setOwn } from "@mesh/input";
import type { Resources } from "@mesh/jobs";
import {
  backoffLimitOf,
  checkUnusedDelays,
  DEFAULT_REQUESTS,
  limitOf,
  RESOURCE_KINDS,
} from "@mesh/jobs/internal";
import { resourceKey } from "../model/declaration.ts";
import {
  checkParsed,
  type Manifest,
  type ModuleManifest,
  type ModuleResource,
} from "../model/manifest.ts";
import { safeParseImageReference } from "../values/image-reference.ts";
import { safeParseQuantity } from "../values/quantity.ts";

/** A field that a new manifest changes. */
export interface ManifestChange {
  /** The path to the field. A resource of a module is named by its key: `container:web`. */
  readonly path: readonly string[];
  /** The previous value or its default; absent if it had neither. */
  readonly before?: unknown;
  readonly after?: unknown;
}

/** The differences between two manifests. */
export interface ManifestComparison {
  /** Empty if the manifests are equivalent. */
  readonly changes: readonly ManifestChange[];
  /** The previous manifest, with equivalent values spelled as in the new one. */
  readonly before: Manifest;
}

/**
 * What changes if `after` replaces `before`, which has the same kind and name. The comparison is
 * semantic: a default that is written out, another spelling of a schedule, an image or a quantity,
 * and the order of fields are no change. A schedule with a `dialect` is compared as text. Both
 * manifests must come from `parseManifest`.
 */
export function compareManifests(before: Manifest, after: Manifest): ManifestComparison {
  checkParsed(before, "before");
  checkParsed(after, "after");
  const changes: ManifestChange[] = [];
  if (before.kind === "Module" && after.kind === "Module") {
    return { changes, before: alignModule(changes, before, after) };
  }
  const [was, is] = [timingDefaults(before), timingDefaults(after)];
  const defaults = after.kind === "CronJob" ? { ...CRONJOB, ...is } : JOB;
  // `defaults` are those of `after`. Where a default of `before` differs, write it into `before`.
  const own = Object.entries(was).filter(([field, value]) => fieldOf(is, field) !== value);
  const aligned = align(changes, {
    before: { ...Object.fromEntries(own), ...before },
    after,
    defaults,
    path: [],
  });
  return { changes, before: aligned as Manifest };
}

/** The defaults that depend on a CronJob's timing and policy. */
function timingDefaults(manifest: Manifest): Fields {
  if (manifest.kind !== "CronJob") return {};
  const admitted = admitSchedule(manifest.schedule ?? "", manifest);
  const recurrence = admitted.ok ? admitted.value : undefined;
  return { missed: defaultMissed(manifest.concurrencyPolicy, recurrence) };
}

/** The defaults of a Job's fields. A test compares them with what the other packages fill in. */
const JOB = {
  waitForBackground: false,
  backoff: { kind: "None", factor: 2, maxSeconds: 600, jitter: 0 },
  failurePolicy: { maxIgnored: 10 },
};
const CRONJOB = {
  timezone: "UTC",
  dst: "Once",
  concurrencyPolicy: "Allow",
  spreadSeconds: 0,
  missedScheduleLimit: 100,
  suspended: false,
  jobTemplate: JOB,
};
/** The defaults for the fields of a list's items, by the name of the list. */
const ITEMS: Readonly<Record<string, unknown>> = {
  secrets: { key: "value" },
  volumeClaims: { readOnly: false },
  hostFolders: { readOnly: false },
  volumes: { readOnly: false },
};

interface Pair {
  readonly before: unknown;
  readonly after: unknown;
  readonly defaults: unknown;
  readonly path: readonly string[];
  /** Whether another spelling counts as a change. */
  readonly isVerbatim?: boolean;
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * Compares `pair.before` with `pair.after`, and adds each difference to `changes`. Returns
 * `before`, with each unchanged value spelled as in `after`.
 */
function align(changes: ManifestChange[], pair: Pair): unknown {
  const { before, after, defaults, path } = pair;
  if (isPlainMap(before ?? after) && isPlainMap(after ?? before)) return alignMap(changes, pair);
  const [was, is] = [before ?? defaults, after ?? defaults];
  if (pair.isVerbatim ? was === is : sameValue(was, is, path)) return after;
  changes.push({ path, ...defined("before", was), ...defined("after", is) });
  return before;
}

function alignMap(changes: ManifestChange[], { before, after, defaults, path }: Pair): unknown {
  const [was, is] = [before ?? {}, after ?? {}] as [Fields, Fields];
  const aligned: Record<string, unknown> = {};
  const known = changes.length;
  const keys = new Set([...Object.keys(is), ...Object.keys(was)]);
  // A change of `backoff` can change a limit that neither side has written.
  if (defaults === JOB) keys.add("backoffLimit");
  for (const key of keys) {
    const own = {
      before: fieldOf(was, key),
      after: fieldOf(is, key),
      defaults:
        key === "maxSeconds" && [was, is].some(isUncapped) ? undefined : fieldOf(defaults, key),
      // Compare a dialect's schedule as text: there, even `*` and `1-31` can differ in meaning.
      isVerbatim: key === "schedule" && (was.dialect ?? is.dialect) !== undefined,
    };
    const childPath = [...path, key];
    let value: unknown;
    if (key === "resources" && defaults === JOB) {
      value = alignResources(changes, own, childPath);
    } else if (key === "backoffLimit" && defaults === JOB) {
      value = alignBackoffLimit(changes, was, is, childPath);
    } else value = align(changes, { ...own, path: childPath });
    if (value !== undefined) setOwn(aligned, key, value);
  }
  // If `backoff` or `failurePolicy` is added, removed or changes its `kind`, return one side whole:
  // its fields depend on each other, so a mix of both sides would be invalid.
  const isReshaped = before === undefined || after === undefined || was.kind !== is.kind;
  const isWhole = isReshaped && ["backoff", "failurePolicy"].includes(path.at(-1) ?? "");
  if (!isWhole && Object.keys(aligned).length > 0) return aligned;
  return changes.length === known ? after : before;
}

/**
 * Whether a backoff has no maximum: the default `maxSeconds` applies only if `delaySeconds` is
 * below that default.
 */
const isUncapped = ({ delaySeconds, maxSeconds }: Fields): boolean =>
  maxSeconds === undefined && Number(delaySeconds) >= JOB.backoff.maxSeconds;

/** Like `align`, for the `backoffLimit` of two Jobs. Its default depends on each `backoff`. */
function alignBackoffLimit(
  changes: ManifestChange[],
  was: Fields,
  is: Fields,
  path: readonly string[],
): unknown {
  const [before, after] = [backoffLimitOf(was), backoffLimitOf(is)];
  if (before !== after) changes.push({ path, before, after });
  const respelled = { ...was, backoffLimit: is.backoffLimit } as Fields;
  const canRespell =
    before === after && backoffLimitOf(respelled) === before && !checkUnusedDelays(respelled);
  return canRespell ? is.backoffLimit : was.backoffLimit;
}

/** Like `align`, for the `resources` of two Jobs. A default limit depends on its request. */
function alignResources(
  changes: ManifestChange[],
  sides: Pick<Pair, "before" | "after">,
  path: readonly string[],
): unknown {
  const [was, is] = [sides.before ?? {}, sides.after ?? {}] as [Resources, Resources];
  const known = changes.length;
  const requests: Record<string, string> = {};
  const limits: Record<string, string> = {};
  for (const kind of RESOURCE_KINDS) {
    const pair = { before: was[kind], after: is[kind], defaults: DEFAULT_REQUESTS[kind] };
    const request = align(changes, { ...pair, path: [...path, kind] }) as string | undefined;
    if (request !== undefined) requests[kind] = request;
    const [before, after] = [limitOf(was, kind), limitOf(is, kind)];
    const limitPath = [...path, "limits", kind];
    // A limit that only follows its request is not a second change.
    const follows = [was, is].every((one) => one[kind] && one.limits?.[kind] === undefined);
    if (!follows && !sameValue(before, after, limitPath)) {
      changes.push({ path: limitPath, before, after });
    }
    const limit = [is.limits?.[kind], was.limits?.[kind], before].find((spelling) =>
      sameValue(before, spelling ?? request ?? "none", limitPath),
    );
    if (limit !== undefined) limits[kind] = limit;
  }
  if (changes.length === known) return sides.after;
  const aligned = Object.keys(limits).length === 0 ? requests : { ...requests, limits };
  return Object.keys(aligned).length === 0 ? undefined : aligned;
}

const fieldOf = (value: unknown, key: string): unknown =>
  isPlainMap(value) && Object.hasOwn(value, key) ? value[key] : undefined;

const defined = (key: "before" | "after", value: unknown) =>
  value === undefined ? {} : { [key]: value };

function sameValue(before: unknown, after: unknown, path: readonly string[]): boolean {
  if (before === after) return true;
  const name = path.at(-1) ?? "";
  // An empty entrypoint removes the image's, and an absent one keeps it.
  if (name === "entrypoint" && (before === undefined || after === undefined)) return false;
  if (Array.isArray(before ?? after) && Array.isArray(after ?? before)) {
    const [was, is] = [before ?? [], after ?? []] as [readonly unknown[], readonly unknown[]];
    if (name === "excludedDates") return sortedSet(was) === sortedSet(is);
    return was.length === is.length && was.every((item, i) => sameItem(item, is[i], name));
  }
  const isVariable = path.at(-2) === "environment";
  if (isVariable || before === undefined || after === undefined) return false;
  const normalize = NORMALIZERS[name];
  return normalize !== undefined && normalize(before as never) === normalize(after as never);
}

function sameItem(before: unknown, after: unknown, list: string): boolean {
  const changes: ManifestChange[] = [];
  align(changes, { before, after, defaults: ITEMS[list], path: [] });
  return changes.length === 0;
}

const sortedSet = (items: readonly unknown[]): string => [...new Set(items)].sort().join();

function instantOf(text: string): number | string {
  const parsed = parseInstant(text);
  return parsed.ok ? parsed.value : text;
}

/** For each field with several equivalent spellings, the function that gives its normal form. */
const NORMALIZERS: Readonly<Record<string, ((value: never) => unknown) | undefined>> = {
  startAt: instantOf,
  endAt: instantOf,
  schedule(text: string) {
    const parsed = safeParseCron(text);
    if (!parsed.ok) return text;
    const { minute, hour, dayOfMonth, month, dayOfWeek } = parsed.value;
    return [minute, hour, dayOfMonth, month, dayOfWeek].join(" / ");
  },
  image(text: string) {
    const image = safeParseImageReference(text);
    return image.ok ? image.value.canonical : text;
  },
  cpu(text: string) {
    const amount = safeParseQuantity(text, "cpu");
    return amount.ok ? amount.value.millicores : text;
  },
  memory(text: string) {
    const amount = safeParseQuantity(text, "memory");
    return amount.ok ? amount.value.bytes : text;
  },
  missedScheduleLimit: (limit: number) => (limit > 0 ? limit : CRONJOB.missedScheduleLimit),
};

function alignModule(
  changes: ManifestChange[],
  before: ModuleManifest,
  after: ModuleManifest,
): ModuleManifest {
  const { resources: old, ...was } = before;
  const { resources, ...is } = after;
  const { module } = after;
  const path: readonly string[] = [];
  const top = align(changes, { before: was, after: is, defaults: { account: module }, path });
  const known = new Map(old.map((one) => [resourceKey(one), one]));
  const wanted = new Map(resources.map((one) => [resourceKey(one), one]));
  for (const [key, one] of wanted) {
    if (!known.has(key)) changes.push({ path: ["resources", key], after: one });
  }
  const aligned = old.map((one) => {
    const key = resourceKey(one);
    const next = wanted.get(key);
    const childPath = ["resources", key];
    if (next === undefined) changes.push({ path: childPath, before: one });
    const own = { before: one, after: next, defaults: defaultsOf(one, module), path: childPath };
    return next === undefined ? one : (align(changes, own) as ModuleResource);
  });
  // Reordering resources is a change, because a run-once container blocks the resources after it.
  const kept = [...known.keys()].filter((key) => wanted.has(key));
  const order = [...wanted.keys()].filter((key) => known.has(key));
  if (kept.join("\n") !== order.join("\n")) {
    changes.push({ path: ["resources"], before: kept, after: order });
  }
  return { ...(top as ModuleManifest), resources: aligned };
}

function defaultsOf({ type }: ModuleResource, module: string): Fields {
  if (type === "container") return { "run-once": false };
  return { mode: type === "file" ? "0640" : "0750", owner: module };
}
