import { foldWord, nearestName, type Path, quote, renameHelp } from "@mesh/input";
import type { BaseIssue, GenericSchema, IssuePathItem } from "valibot";
import { safeParse } from "valibot";
import type { Finding } from "../model/finding.ts";
import { KNOWN_KEYS } from "./manifest-schema.ts";
import { checkMisplaced } from "./misplaced.ts";
import { adviceFor, isBoundOption, isBoundShape } from "./suggestion.ts";
import { nameOf, wrongType } from "./wrong-type.ts";

/**
 * The problems in the shape of `value`, at most one for each value in it. The list is empty if the
 * schema accepts it. For a large value, only the first problem is returned, because millions of
 * problems could fill the memory of a host.
 */
export function checkShape(
  schema: GenericSchema,
  value: unknown,
  { isLarge }: { readonly isLarge: boolean },
): readonly Finding[] {
  const result = safeParse(schema, value, { abortEarly: isLarge, abortPipeEarly: true });
  if (result.success) return [];
  const findings: Finding[] = [];
  const refused = new Set<string>();
  for (const issue of result.issues) {
    const items = issue.path ?? [];
    const path = items.map((item) => item.key as string | number);
    const holder = items.at(-1);
    if (holder !== undefined && holder.type === "object" && Array.isArray(holder.input)) {
      const parent = path.slice(0, -1);
      const id = JSON.stringify(parent);
      if (!refused.has(id)) findings.push(wrongType(parent, "a map", holder.input));
      refused.add(id);
    } else {
      findings.push(...translate(issue, path, holder));
    }
  }
  return findings;
}

function translate(
  issue: BaseIssue<unknown>,
  path: Path,
  holder: IssuePathItem | undefined,
): readonly Finding[] {
  const { type, input } = issue;
  switch (type) {
    case "strict_object":
      if (issue.expected === "never") return unknownKeys(issue.message, path, holder);
      if (input === undefined && isElsewhere(path, holder)) return [];
      return [absentOrWrong(issue, path, "a map")];
    case "min_value":
    case "max_value":
      return [outOfRange(issue, path)];
    case "integer":
      return [wrongType(path, "a whole number", input)];
    case "non_empty":
      return [isEmpty(path, input)];
    case "max_length":
      return [tooLong(issue, path)];
    case "regex":
      return [wrongType(path, "64 hexadecimal digits", input)];
    case "literal":
    case "picklist":
    case "variant":
      return [notAllowed(issue, path)];
    case "array":
      return [absentOrWrong(issue, path, "a list")];
    default:
      return [absentOrWrong(issue, path, `a ${type === "record" ? "map" : type}`)];
  }
}

/**
 * Whether a CronJob lacks `jobTemplate` only because the Job's fields are at the top level. The
 * misplaced fields get their own finding, so the missing key is not reported too.
 */
function isElsewhere(path: Path, holder: IssuePathItem | undefined): boolean {
  if (path.at(-1) !== "jobTemplate") return false;
  return checkMisplaced("CronJob", Object.keys(holder?.input ?? {}), []).moved.length > 0;
}

/** A finding for each unknown key of a map. The schema reports only the first one. */
function unknownKeys(
  title: string,
  path: Path,
  holder: IssuePathItem | undefined,
): readonly Finding[] {
  const known = KNOWN_KEYS.get(title) ?? [];
  const input = (holder?.input ?? {}) as object;
  const parent = path.slice(0, -1);
  const unknown = Object.keys(input).filter((key) => !known.includes(key));
  // The schema also rejects an inherited property, which `Object.keys` does not list.
  if (unknown.length === 0) unknown.push(String(path.at(-1)));
  const { moved, findings } = checkMisplaced(title, unknown, parent);
  const others = unknown.filter((key) => !moved.includes(key));
  return [...findings, ...others.map((key) => unknownKey(key, parent, known, input))];
}

function unknownKey(key: string, parent: Path, known: readonly string[], holder: object): Finding {
  const location = { path: [...parent, key], anchor: "key", found: quote(key) } as const;
  if (isBoundOption(key) && !known.includes(foldWord(key))) {
    return {
      ...location,
      code: "bound.option",
      message: `${quote(key)} cannot be set in a manifest`,
      allowed: known,
      help: "remove it: the host decides this, not the manifest",
    };
  }
  const nearest = nearestName(key, known);
  const taken = nearest !== undefined && Object.hasOwn(holder, nearest);
  return {
    ...location,
    code: "shape.unknown-key",
    message: `${quote(key)} is not a known field`,
    allowed: known,
    help:
      adviceFor(key) ??
      (taken ? `remove it: ${nearest} is already there` : renameHelp(key, nearest)) ??
      `remove it, or use one of: ${known.join(", ")}`,
  };
}

function absentOrWrong(issue: BaseIssue<unknown>, path: Path, wanted: string): Finding {
  if (issue.input === undefined && path.length > 0) return missing(path);
  return wrongType(path, wanted, issue.input);
}

/** What the help suggests for a missing field. */
const EXAMPLES: Readonly<Record<string, string>> = {
  action: "Fail, Ignore or Count",
  content: "the text of the file",
  delaySeconds: "10",
  delaysSeconds: "[5, 300, 1800]",
  image: "registry.example.com/team/app@sha256:<digest>",
  jobTemplate: "{image: registry.example.com/team/app@sha256:<digest>}",
  kind: "None, Constant, Exponential or List",
  operator: "equals or not_equals",
  path: "/var/lib/mesh/<module>",
  resources: "[] or a list of what the module needs",
  schedule: '"0 3 * * *"',
  source: "/var/lib/mesh/<module>",
  target: "/data",
  type: "directory, file or container",
  v: "1",
  version: "1",
};

function missing(path: Path): Finding {
  const key = String(path.at(-1));
  const example = Object.hasOwn(EXAMPLES, key) ? `: ${EXAMPLES[key]}` : "";
  return {
    code: "shape.missing",
    path,
    anchor: "start",
    message: `${key} is missing`,
    help: `add ${key}${example}`,
  };
}

function isEmpty(path: Path, input: unknown): Finding {
  const list = Array.isArray(input);
  return {
    code: "shape.empty",
    path,
    message: `${nameOf(path)} is empty`,
    found: list ? "a list of 0" : '""',
    help: "write a value, or remove the field if it is optional",
  };
}

function tooLong(issue: BaseIssue<unknown>, path: Path): Finding {
  return {
    code: "limit.range",
    path,
    message: `${nameOf(path)} is too long`,
    found: `a list of ${issue.received}`,
    help: `use at most ${issue.requirement} items`,
  };
}

function outOfRange(issue: BaseIssue<unknown>, path: Path): Finding {
  const bound = (issue as { requirement?: unknown }).requirement;
  const least = issue.type === "min_value";
  return {
    code: "limit.range",
    path,
    message: `${nameOf(path)} is out of range`,
    found: quote(issue.input),
    help: least ? `use ${bound} or more` : `use ${bound} or less`,
  };
}

function notAllowed(issue: BaseIssue<unknown>, path: Path): Finding {
  const key = path.at(-1);
  const { input } = issue;
  if (issue.type === "variant" && issue.expected === "Object") {
    return wrongType(path, "a map", input);
  }
  const allowed = [...(issue.expected ?? "").matchAll(/"([^"]*)"/g)].map((match) => match[1] ?? "");
  if (key === "version" || key === "v") return wrongVersion(path, input);
  if (input === undefined) return missing(path);
  const found = quote(input);
  if (key === "type" && typeof input === "string" && isBoundShape(input)) {
    const message = `a resource of type ${found} is not allowed`;
    const help = "use a container to run something, and a file or directory to store something";
    return { code: "bound.shape", path, message, found, allowed, help };
  }
  const nearest = typeof input === "string" ? nearestName(input, allowed) : undefined;
  return {
    code: "shape.enum",
    path,
    message: `${nameOf(path)} cannot be ${found}`,
    found,
    allowed,
    help: nearest === undefined ? `use one of: ${allowed.join(", ")}` : `write ${nearest}`,
  };
}

function wrongVersion(path: Path, input: unknown): Finding {
  if (input === undefined) return missing(path);
  const declared = path.at(-1) === "v";
  return {
    code: declared ? "declaration.format" : "version.unsupported",
    path,
    message: `version ${quote(input)} is not supported`,
    found: quote(input),
    allowed: ["1"],
    help: input === "1" ? "write 1 without quotes" : "write 1, or use a newer release",
  };
}
