import { isPlainMap } from "@mesh/input";
import { splitWords } from "../shell/words.ts";

/** A service of a compose file, as it was read. */
export type Service = Readonly<Record<string, unknown>>;

export function servicesOf(file: unknown): ReadonlyMap<string, Service> {
  const found = isPlainMap(file) && isPlainMap(file.services) ? file.services : {};
  return new Map(
    Object.entries(found).filter((one): one is [string, Service] => isPlainMap(one[1])),
  );
}

/** The strings of a map, or a list of `name=value`, as compose allows for labels and variables. */
export function pairsOf(value: unknown): ReadonlyMap<string, string | undefined> {
  const pairs = isPlainMap(value)
    ? Object.entries(value).map(([name, one]) => [name, textOf(one)] as const)
    : listOf(value).map((one) => {
        const [, name = "", text] = /^([^=]*)(?:=(.*))?$/s.exec(one) ?? [];
        return [name, text] as const;
      });
  return new Map(pairs);
}

/** A scalar as a string. */
export function textOf(value: unknown): string | undefined {
  return value === null || value === undefined ? undefined : String(value);
}

function listOf(value: unknown): readonly string[] {
  if (typeof value === "string") return [value];
  return Array.isArray(value) ? value.filter((one) => typeof one !== "object").map(String) : [];
}

/** The words of a command that is a list or a string. */
export function wordsOf(command: unknown): readonly string[] | undefined {
  if (Array.isArray(command)) return listOf(command);
  return typeof command === "string" && command.trim() !== "" ? splitWords(command) : undefined;
}

/** Labels hold lists as JSON. */
export function jsonOr(text: string | undefined): unknown {
  if (!text?.trim().startsWith("[")) return text;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** The value at a path such as `deploy.replicas`. */
export function valueAt(value: unknown, path: string): unknown {
  return path.split(".").reduce((map, key) => (isPlainMap(map) ? map[key] : undefined), value);
}

/** A boolean in any spelling of Go or YAML; `undefined` for anything else. */
export function flagOf(value: unknown): boolean | undefined {
  const text = String(value).trim();
  if (/^(?:1|t|true|y|yes|on)$/i.test(text)) return true;
  return /^(?:0|f|false|n|no|off)$/i.test(text) ? false : undefined;
}

/** The paths of the fields that `known` does not cover, apart from `x-` extensions. */
export function otherFields(value: unknown, known: readonly string[], prefix = ""): string[] {
  return Object.keys(isPlainMap(value) ? value : {}).flatMap((key) => {
    const path = prefix + key;
    if (known.includes(path) || key.startsWith("x-")) return [];
    const inner = valueAt(value, key);
    // `docker compose config` adds empty maps, such as `deploy.placement`.
    if (isPlainMap(inner) && Object.keys(inner).length === 0) return [];
    const isPartlyKnown = isPlainMap(inner) && known.some((one) => one.startsWith(`${path}.`));
    return isPartlyKnown ? otherFields(inner, known, `${path}.`) : [path];
  });
}
