// A deploy can edit the Jobs that a waiting parent passes to `children`. Their fingerprints then
// differ, so they are compared with the stored children, field by field.

import type { EnqueuedJob } from "../model/enqueued-job.ts";
import { plainInputOf } from "../model/input.ts";
import { factsOf } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";
import { parseSpec } from "../model/spec.ts";
import { loadableBatches } from "../stores/batches.ts";
import type { WriteStore } from "../stores/store.ts";
import type { ListMatch } from "./child-lists.ts";
import { childIdOf } from "./child-records.ts";

const PAGE = 100;

/** One version of a child. */
interface Version {
  readonly index: number;
  /** The JSON of `id`, `unique` and each part of the input, by path. */
  readonly fields: ReadonlyMap<string, string>;
  /** The names in each object inside the input, by path. */
  readonly names: ReadonlyMap<string, ReadonlySet<string>>;
  /** The handler and group, which only decide between otherwise equal candidates. */
  readonly target: string;
}

/**
 * Finds the children for the Jobs that `exact` has left unmatched. A Job is the same child if its
 * `id`, its `unique` key and every input field that both versions have are equal. Returns the index
 * in the first list for each Job, or else what has changed. `jobs` name their handlers.
 */
export async function matchEdited(
  store: WriteStore,
  { parent, call }: { readonly parent: JobRecord; readonly call: string },
  jobs: readonly EnqueuedJob[],
  exact: ListMatch,
): Promise<readonly number[] | string> {
  const taken = new Set(exact);
  const stored = await loadVersions(store, parent, call, (index) => !taken.has(index));
  const edited = jobs.flatMap((job, index) =>
    exact[index] === undefined ? versionOf({ ...job, input: plainInputOf(job) }, index) : [],
  );
  if (stored.length < edited.length) return "one of them differs from a child that was deleted";
  // Only Jobs that agree in the fields that all of them have need to be compared.
  const all = [...stored, ...edited];
  const shared = [...(all[0]?.fields.keys() ?? [])].filter((path) =>
    all.every(({ fields }) => fields.has(path)),
  );
  const keyOf = ({ fields }: Version): string => shared.map((path) => fields.get(path)).join("\n");
  const free = Map.groupBy(stored.toSorted(byDetail), keyOf);
  const indexes = [...exact];
  for (const needsTarget of [true, false]) {
    for (const job of edited.filter(({ index }) => indexes[index] === undefined).sort(byDetail)) {
      const candidates = free.get(keyOf(job)) ?? [];
      const at = candidates.findIndex(
        (one) => (!needsTarget || one.target === job.target) && !changedField(one, job),
      );
      if (at >= 0) indexes[job.index] = candidates.splice(at, 1)[0]?.index;
    }
  }
  const job = edited.find(({ index }) => indexes[index] === undefined);
  if (job === undefined) return indexes as readonly number[];
  const left = [...free.values()].flat();
  const rival = left.find(({ index }) => index === job.index) ?? (left[0] as Version);
  return `jobs[${job.index}].${changedField(rival, job)} has changed`;
}

/** A Job with few fields is compatible with many, so it is matched last. */
const byDetail = (a: Version, b: Version): number => b.fields.size - a.fields.size;

/** The wanted children of the call that still exist, in their first order. */
async function loadVersions(
  store: WriteStore,
  parent: JobRecord,
  call: string,
  isWanted: (index: number) => boolean,
): Promise<readonly Version[]> {
  const { rows } = await store.waits.children(parent, call, 0);
  const { namespace } = parent;
  const keys = rows.flatMap(({ id, index }) => (isWanted(index) ? { namespace, id } : []));
  const versions: Version[] = [];
  for (const page of await loadableBatches(store, keys, PAGE)) {
    for (const child of await store.loadJobs(page)) {
      const { parent: link, unique } = factsOf(child);
      // Another Job may have taken the id of a deleted child.
      if (link?.call !== call) continue;
      const id = child.id === childIdOf(call, link.index) ? undefined : child.id;
      versions.push(versionOf({ ...parseSpec(child), id, unique }, link.index));
    }
  }
  return versions.sort((a, b) => a.index - b.index);
}

function versionOf(
  {
    id,
    unique,
    input,
    work,
    group,
  }: Pick<EnqueuedJob, "id" | "unique" | "input" | "work" | "group">,
  index: number,
): Version {
  const fields = new Map<string, string>();
  const names = new Map<string, ReadonlySet<string>>();
  const add = (path: string, value: unknown): void => {
    const isNested = typeof value === "object" && value !== null;
    // Items are no fields: a longer list is another value.
    const shape = Array.isArray(value) ? `[${value.length}]` : "{}";
    fields.set(path, isNested ? shape : JSON.stringify(value));
    if (isNested && shape === "{}" && path !== "input")
      names.set(path, new Set(Object.keys(value)));
    for (const [key, inner] of isNested ? Object.entries(value) : [])
      add(Array.isArray(value) ? `${path}[${key}]` : `${path}.${key}`, inner);
  };
  const json = JSON.stringify({ id: id ?? null, unique: unique ?? null, input });
  for (const [path, value] of Object.entries(JSON.parse(json))) add(path, value);
  return { index, fields, names, target: JSON.stringify([work, group]) };
}

/** An inner object may gain or lose fields. One that does both is another value, as a cart is. */
function changedField(a: Version, b: Version): string | undefined {
  return a.fields.keys().find((path) => {
    if (!b.fields.has(path)) return false;
    const [own, other] = [a.names.get(path), b.names.get(path)];
    if (own && other) return !own.isSubsetOf(other) && !own.isSupersetOf(other);
    return a.fields.get(path) !== b.fields.get(path);
  });
}
