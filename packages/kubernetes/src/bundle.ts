import { readFields } from "./field-reader.ts";
import type { FindConfigMap } from "./from-environment.ts";

/** The objects of one file, and what each needs to know about the others. */
export interface Bundle {
  readonly objects: readonly unknown[];
  configMapsIn(namespace: string | undefined): FindConfigMap;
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
    return { id, namespace: metadata.text("namespace"), data: object.map("data") };
  });
  const configMaps = headers
    .filter(({ id }) => id.startsWith("ConfigMap/"))
    .map((header) => ({ ...header, values: new Map(header.data.entries()) }))
    // An unreadable value makes the ConfigMap count as missing, which is reported.
    .filter(({ data }) => data.isEmpty())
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
    configMapsIn: (namespace) => (name) => {
      const named = configMaps.filter(({ id }) => id === `ConfigMap/${name}`);
      const exact = named.find((one) => (one.namespace ?? "default") === (namespace ?? "default"));
      return (exact ?? named.find((one) => one.namespace === undefined))?.values;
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
