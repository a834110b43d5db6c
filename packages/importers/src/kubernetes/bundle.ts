import type { Draft, Obstacle } from "../model/draft.ts";
import type { ImportOptions } from "../model/entry.ts";
import { readFields } from "./field-reader.ts";

/** The data of a ConfigMap or a Secret in the file. A Secret's values are never read. */
export type FindData = (
  kind: "ConfigMap" | "Secret",
  name: string,
) => ReadonlyMap<string, string> | undefined;

/** The object that is imported, the options, and the file around it. */
export interface Subject extends ImportOptions {
  readonly draft: Draft;
  readonly name: string;
  readonly namespace: string | undefined;
  readonly find: FindData;
}

/** The objects of one file, and what each needs to know about the others. */
export interface Bundle {
  readonly objects: readonly unknown[];
  dataIn(namespace: string | undefined): FindData;
  has(kind: string, name: string): boolean;
  /** The name itself if Mesh allows it, and otherwise a similar one that nothing else has. */
  nameFor(kind: string, name: string): string;
  /** An unused name for the second CronJob of a schedule that needs two. */
  secondName(name: string): string;
}

const MAX_CRON_JOB_NAME = 40;
const MAX_JOB_NAME = 63;

/** Reads an object, or a `List` of objects and lists. */
export function readBundle(value: unknown): Bundle {
  const objects = flatten(value);
  const headers = objects.map((one) => {
    const object = readFields(one, []);
    const metadata = object.map("metadata");
    const id = `${object.text("kind")}/${metadata.text("name")}`;
    const data = [object.map("data"), object.map("stringData")];
    return { id, namespace: metadata.text("namespace"), data };
  });
  const sources = headers
    .flatMap(({ id, namespace, data }) => {
      if (!/^(?:ConfigMap|Secret)\//.test(id)) return [];
      const keys = data.flatMap((one) => one.keys().map((key) => [key, ""] as const));
      const values = id.startsWith("Secret/") ? [] : data.flatMap((one) => one.entries());
      // An unreadable value makes a ConfigMap count as missing, which is reported.
      const isRead = id.startsWith("Secret/") || data.every((one) => one.isEmpty());
      return isRead ? { id, namespace, values: new Map([...keys, ...values]) } : [];
    })
    .reverse();
  const taken = new Set(headers.map(({ id }) => id));
  const unused = (kind: string, wanted: string, suffix = ""): string => {
    let name = fit(kind, wanted, suffix);
    for (let n = 2; taken.has(`${kind}/${name}`); n++) name = fit(kind, wanted, `${suffix}-${n}`);
    taken.add(`${kind}/${name}`);
    return name;
  };
  return {
    objects,
    has: (kind, name) => headers.some(({ id }) => id === `${kind}/${name}`),
    dataIn: (namespace) => (kind, name) => {
      const named = sources.filter(({ id }) => id === `${kind}/${name}`);
      const exact = named.find((one) => (one.namespace ?? "default") === (namespace ?? "default"));
      // An object without a namespace gets that of kubectl's context.
      const [likely, other] = named.filter((one) => (one.namespace && namespace) === undefined);
      return (exact ?? (other ? undefined : likely))?.values;
    },
    nameFor: (kind, name) => (fit(kind, name) === name ? name : unused(kind, name)),
    secondName: (name) => unused("CronJob", name, "-weekdays"),
  };
}

function flatten(value: unknown): readonly unknown[] {
  if (!readFields(value, []).text("kind")?.endsWith("List")) return [value];
  const { items } = value as { items?: unknown };
  return Array.isArray(items) ? items.flatMap(flatten) : [];
}

function fit(kind: string, wanted: string, suffix = ""): string {
  const room = (kind === "Job" ? MAX_JOB_NAME : MAX_CRON_JOB_NAME) - suffix.length;
  return wanted.replaceAll(".", "-").slice(0, room).replace(/-+$/, "") + suffix;
}

/** The obstacle for an object whose keys the import must know. */
export function missing(kind: string, name: string, namespace: string | undefined): Obstacle {
  const id = `${kind.toLowerCase()}/${name}`;
  const file = `${kind.toLowerCase()}-${name}.yaml`;
  const what = kind === "Secret" ? "keys" : "values";
  return {
    message: `it needs the ${what} of the ${kind} ${name}, which is not among the imported objects`,
    help: `save kubectl get ${id}${namespace ? ` -n ${namespace}` : ""} -o yaml, and add that file`,
    options: [file],
    accept: id,
  };
}
