import type { JobDataEntry } from "../stores/job-data.ts";
import type { JobRecord } from "../stores/records.ts";

/** Makes copies for display and search without the fields of the `redact` option. */
export interface Redactor {
  job(record: JobRecord): JobRecord;
  /** Returns a function that redacts an error of this Job. */
  textOf(record: JobRecord): (text: string) => string;
  /** Takes the Job as it is stored. */
  entries(record: JobRecord, entries: readonly JobDataEntry[]): readonly JobDataEntry[];
  /** Takes and returns the JSON of a schedule's Job template. */
  template(json: string): string;
}

const MASK = "[redacted]";
/** Shorter values occur in any text by chance. */
const MIN_SECRET_LENGTH = 3;
/** Shorter values are replaced only as whole words. */
const MIN_INFIX_LENGTH = 6;
/** A Job with more hidden values has all its text masked, because searching for each is slow. */
const MAX_SECRETS = 1_000;

type Scrub = (text: string) => string;

/** A field is a name or the dotted end of a path. Letter case and array indexes do not count. */
export function createRedactor(fields: readonly string[]): Redactor {
  // `input.password` may be meant from the Job's root, and must not silently hide nothing.
  const paths = fields.flatMap((field) => [
    field,
    field.replace(/^(?:input|result|progress)\./i, ""),
  ]);
  const endings = [...new Set(paths)].map((path) => `.${path.toLowerCase()}`);
  const names = paths.filter((field) => !field.includes(".")).map(escapeRegExp);
  // `name=value`, `name: value` and `"name":"value"`. An unquoted value may contain spaces.
  const assignment = new RegExp(
    String.raw`(?<!\w)((?:${names.join("|") || "(?!)"})\\?["']? ?[:=] ?)` +
      String.raw`(?:"(?:[^"\\]|\\.)*"?|'[^']*'?|(?!\[redacted\])[{[].*|[^\n,;&]+)`,
    "gi",
  );

  const copy = (
    value: unknown,
    scrub: Scrub,
    hide: (value: unknown) => void,
    path = "",
  ): unknown => {
    if (endings.some((ending) => path.endsWith(ending))) {
      hide(value);
      return MASK;
    }
    if (typeof value === "string") return scrub(value);
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => copy(item, scrub, hide, path));
    return Object.fromEntries(
      Object.entries(value).map(([name, inner]) => [
        name,
        copy(inner, scrub, hide, `${path}.${name.toLowerCase()}`),
      ]),
    );
  };

  /** Returns a function that masks hidden fields, and in strings the values hidden in `sources`. */
  const maskerFor = (sources: readonly unknown[]): ((value: unknown) => unknown) => {
    const secrets = new Set<string>();
    copy(sources, String, (value) => addSecrets(secrets, value));
    const withoutSecrets = scrubberOf(secrets);
    const scrub: Scrub = (text) => withoutSecrets(text).replace(assignment, `$1${MASK}`);
    return (value) => copy(value, scrub, () => undefined);
  };

  return {
    job(record) {
      const [spec, result, history] = [record.spec, record.result, record.history].map(parse);
      const mask = maskerFor([spec.input, result?.value]);
      for (const task of history?.tasks ?? []) task.message = mask(task.message);
      return {
        ...record,
        spec: JSON.stringify({ ...spec, input: mask(spec.input) }),
        result: result && JSON.stringify({ value: mask(result.value), error: mask(result.error) }),
        history: history && JSON.stringify(history),
      };
    },
    textOf: ({ spec, result }) => maskerFor([parse(spec).input, parse(result)?.value]) as Scrub,
    entries(record, entries) {
      const values = [record.result, ...entries.map(({ value }) => value)].map(parse);
      const mask = maskerFor([parse(record.spec).input, ...values.map((one) => one?.value)]);
      return entries.map((entry) => {
        const stored = parse(entry.value);
        for (const line of stored.lines ?? []) line.text = mask(line.text);
        const value = JSON.stringify({ ...stored, value: mask(stored.value) });
        return { ...entry, name: mask(entry.name) as string, value };
      });
    },
    template(json) {
      const { input, ...template } = parse(json);
      return JSON.stringify({ ...template, input: maskerFor([input])(input) });
    },
  };
}

/** Adds each string and number in the value, also as JSON and URLs would spell it. */
function addSecrets(secrets: Set<string>, value: unknown): void {
  if (typeof value === "object") {
    for (const inner of Object.values(value ?? {})) addSecrets(secrets, inner);
    return;
  }
  const text = String(value);
  if (typeof value === "boolean" || text.length < MIN_SECRET_LENGTH) return;
  secrets.add(text).add(JSON.stringify(text).slice(1, -1));
  secrets.add(encodeURIComponent(text.replace(/\p{Cs}/gu, "")) || text);
}

function scrubberOf(secrets: ReadonlySet<string>): Scrub {
  if (secrets.size > MAX_SECRETS) return () => MASK;
  const longestFirst = [...secrets].sort((a, b) => b.length - a.length);
  return (text) =>
    longestFirst.reduce((rest, secret) => {
      if (!rest.includes(secret)) return rest;
      if (secret.length >= MIN_INFIX_LENGTH) return rest.replaceAll(secret, MASK);
      return rest.replace(
        new RegExp(`(?<![a-zA-Z\\d])${escapeRegExp(secret)}(?![a-zA-Z\\d])`, "g"),
        MASK,
      );
    }, text);
}

const parse = (json: string | undefined) => json && JSON.parse(json);
const escapeRegExp = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
