import { stripVTControlCharacters } from "node:util";
import {
  findSecrets,
  hideSecrets,
  isSecretVariable,
  isSwitch,
  knownValueFinder,
  maskRanges,
} from "@mesh/input";
import type { JobState } from "@mesh/jobs";
import type { NodeRecord } from "../db/tables.ts";
import { MASK } from "../masking/secret-mask.ts";
import type { Fleet } from "../model/fleet.ts";
import { STEP_NAMESPACE } from "../model/secret-references.ts";
import { containersOf } from "../nodes/registry.ts";
import type { Step } from "./alert-rule.ts";

/** Shorter values, such as `1`, are removed only where they are a whole word. */
const LENGTHS = { minLength: 1, minPartLength: 4 };

/**
 * The text without these values in any spelling, and without what it labels as a password. The text
 * may be the tail of a longer one, so a value that is cut off at its start is removed too.
 */
export function redact(raw: string, values: readonly string[]): string {
  // Colour codes within a value, as from grep, would hide it here but not from a reader.
  const text = stripVTControlCharacters(raw);
  const ranges = knownValueFinder(values, LENGTHS)(text, { isCutAtStart: true });
  const masked = hideSecrets(maskRanges(text, ranges, MASK), "text", MASK);
  // An alert leaves the fleet, and output can be a script's trace. So both syntaxes apply.
  const isKept = (value: string, start: number): boolean =>
    value.includes(MASK) ||
    // A plain word after a colon continues a sentence, as in "invalid token: expired".
    (/:\s+$/.test(masked.slice(Math.max(start - 40, 0), start)) && /^\p{L}+[.,:]?$/u.test(value));
  const inScript = findSecrets(masked, "script").filter(
    ({ start, end }) => !isKept(masked.slice(start, end), start),
  );
  return maskRanges(masked, inScript, MASK);
}

interface Values {
  readonly values: readonly string[];
  /** False if a secret was changed or deleted since the attempt, so its value is not known. */
  readonly isComplete: boolean;
}

/** The secrets of a Job's last attempt, and what looks like a password in its spec. */
export function jobValues(fleet: Fleet, { job, tasks }: JobState): Promise<Values> {
  const startedAt = tasks.at(-1)?.createdAt ?? job.createdAt;
  return valuesOf(fleet, job.namespace, [job.spec], startedAt);
}

/** The secrets and likely passwords of all of a module's containers on a node. */
export async function moduleValues(
  fleet: Fleet,
  host: NodeRecord,
  module: string,
): Promise<readonly string[]> {
  return (await valuesOf(fleet, STEP_NAMESPACE, containersOf(host, module), Infinity)).values;
}

/** The values to mask in a step's run. A held node may have others, so they are incomplete. */
export async function stepValues(
  fleet: Fleet,
  host: NodeRecord,
  {
    module,
    container,
    startedAt = Infinity,
  }: Omit<Step, "node"> & { startedAt?: number | undefined },
): Promise<Values> {
  const own = containersOf(host, module).filter(({ name }) => name === container);
  const { isComplete } = await valuesOf(fleet, STEP_NAMESPACE, own, startedAt);
  const values = await moduleValues(fleet, host, module);
  return { values, isComplete: isComplete && host.hold === undefined };
}

type Work = Pick<JobState["job"]["spec"], "environment" | "command" | "secrets">;

async function valuesOf(
  { database }: Fleet,
  namespace: string,
  works: readonly Work[],
  startedAt: number,
): Promise<Values> {
  const values = works.flatMap(passwordsOf);
  const text = `select value, updated_at as "updatedAt" from ${database.table("secrets")}
    where namespace = $1 and name = $2 and key = $3`;
  let isComplete = true;
  for (const { name, key = "value" } of works.flatMap(({ secrets = [] }) => secrets)) {
    const [row] = await database.exec(text, [namespace, name, key]);
    if (row !== undefined) values.push(row.value as string);
    if (row === undefined || (row.updatedAt as number) > startedAt) isComplete = false;
  }
  return { values, isComplete };
}

/** A leak into a chat costs more than a wrong guess in an import, so more names count here. */
const SECRET_NAMES = [
  /pass(?:word|wd|phrase)|secret|token|credential/i,
  /(?:^|_)(?:key|auth|dsn|salt|cookie|webhook)(?:_|\d|$)/i,
];
const SETTING_NAME = /_(?:file|path|dir|user|username|host|port|name|type|mode|ttl)$/i;
/** At least 20 letters and digits in a row, with both kinds, as in a key or a webhook's address. */
const RANDOM_PART = /(?<![a-z\d])(?=[a-z]*\d)(?=\d*[a-z])[a-z\d]{20,}/gi;

/** What looks like a password in the command and the variables. */
export function passwordsOf(work: Work): readonly string[] {
  const found: string[] = [];
  const collect = (text: string): void => {
    for (const { start, end } of findSecrets(text, "script"))
      found.push(text.slice(start, end).replace(/^(["'])(.*)\1$/, "$2"));
  };
  collect(work.command?.join(" ") ?? "");
  for (const [name, value] of Object.entries(work.environment ?? {})) {
    collect(value);
    found.push(...(value.match(RANDOM_PART) ?? []));
    // Only the name is judged here, so that the host in a database's address stays readable.
    const isLikely = SECRET_NAMES.some((part) => part.test(name)) && !SETTING_NAME.test(name);
    const hasSecretName = isLikely || isSecretVariable(name, "value");
    if (hasSecretName && !isSwitch(value)) found.push(value);
  }
  return found;
}
