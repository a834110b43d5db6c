import { stripVTControlCharacters } from "node:util";
import type { JobState } from "@mesh/jobs";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { containersOf } from "../nodes/registry.ts";

/** Shorter values, such as `1`, are removed only where they are a whole word. */
const MIN_LENGTH = 4;
const WORD = /[\p{L}\p{N}]/u;

/**
 * The text without these values, their single lines, or their JSON, URL and base64 encodings. The
 * text may be the tail of a longer one, so a value that is cut off at its start is removed too.
 */
export function redact(raw: string, values: readonly string[]): string {
  // Colour codes within a value, as from grep, would hide it here but not from a reader.
  const text = stripVTControlCharacters(raw);
  // Marking first keeps one value from breaking up another that overlaps it.
  const isHidden = new Uint8Array(text.length);
  for (const value of new Set(values.flatMap(formsOf))) {
    for (let at = text.indexOf(value); at !== -1; at = text.indexOf(value, at + 1)) {
      const end = at + value.length;
      const isInWord = WORD.test(text.charAt(at - 1) + text.charAt(end));
      if (value.length >= MIN_LENGTH || !isInWord) isHidden.fill(1, at, end);
    }
    for (let length = Math.min(value.length, text.length); length >= MIN_LENGTH; length -= 1) {
      if (!text.startsWith(value.slice(-length))) continue;
      isHidden.fill(1, 0, length);
      break;
    }
  }
  let result = "";
  for (let at = 0; at < text.length; at += 1) {
    if (!isHidden[at]) result += text[at];
    else if (!isHidden[at - 1]) result += "[redacted]";
  }
  return result;
}

function formsOf(value: string): readonly string[] {
  const bytes = Buffer.from(value);
  return [
    ...value.split(/[\r\n]+/).map((line) => line.trim()),
    JSON.stringify(value).slice(1, -1),
    encodeURIComponent(bytes.toString()),
    bytes.toString("base64").replace(/=+$/, ""),
    ...[0, 1, 2].map((skipped) => base64Within(bytes.subarray(skipped))),
  ].filter((form) => form.trim() !== "");
}

/** What is sure to appear where the bytes are part of a longer encoding, as in Basic auth. */
function base64Within(bytes: Buffer): string {
  return bytes.length < 6 ? "" : bytes.toString("base64", 0, bytes.length - (bytes.length % 3));
}

interface Values {
  readonly values: readonly string[];
  /** False if a secret was changed or deleted since the attempt, so its value is not known. */
  readonly isComplete: boolean;
}

/** The environment values and secrets of a Job's last attempt. */
export async function jobValues(fleet: Fleet, state: JobState): Promise<Values> {
  // An account's name is no secret, and occurs in the paths that an error names.
  const { LOGNAME: _, USER: __, ...environment } = state.job.spec.environment ?? {};
  const { values, isComplete } = await secretValues(fleet, state);
  return { values: [...Object.values(environment), ...values], isComplete };
}

/** The secrets of a Job's last attempt. */
export async function secretValues({ database }: Fleet, { job, tasks }: JobState): Promise<Values> {
  const { secrets = [] } = job.spec;
  const values: string[] = [];
  const createdAt = tasks.at(-1)?.createdAt ?? job.createdAt;
  const text = `select value, updated_at as "updatedAt" from ${database.table("secrets")}
    where namespace = $1 and name = $2 and key = $3`;
  let isComplete = true;
  for (const { name, key = "value" } of secrets) {
    const [row] = await database.run(text, [job.namespace, name, key]);
    if (row !== undefined) values.push(row.value as string);
    if (row === undefined || (row.updatedAt as number) > createdAt) isComplete = false;
  }
  return { values, isComplete };
}

/** The environment values of a module's containers on a node. */
export function moduleValues(node: NodeRecord, module: string): readonly string[] {
  return containersOf(node, module).flatMap(({ environment }) => Object.values(environment ?? {}));
}
