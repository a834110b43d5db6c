import { argumentTypeError } from "@mesh/input";
import { readBits } from "../parse/parse.ts";
import { type Bits, storedBits } from "./bits.ts";

/**
 * A parsed cron expression: the values that each of its five fields allows, sorted and frozen.
 * It is plain data, so you can also use a copy of it (spread, `structuredClone`, JSON). Only the
 * `source` of a copy counts: it is parsed again when the copy is first used.
 */
export interface CronExpression {
  /** The text that was parsed, unchanged. */
  readonly source: string;
  readonly minute: readonly number[];
  readonly hour: readonly number[];
  readonly dayOfMonth: readonly number[];
  readonly month: readonly number[];
  /** 0 is Sunday. */
  readonly dayOfWeek: readonly number[];
}

const bitsOfCopies = new WeakMap<object, Bits>();

/** The masks of an expression or of a copy of one. Throws a `TypeError` for anything else. */
export function bitsOf(cron: CronExpression): Bits {
  if (typeof cron !== "object" || cron === null) throw notAnExpression();
  return storedBits(cron) ?? bitsOfCopy(cron);
}

function bitsOfCopy(cron: CronExpression): Bits {
  const known = bitsOfCopies.get(cron);
  if (known !== undefined && known.source === cron.source) return known;
  if (typeof cron.source !== "string") throw notAnExpression();
  const bits = readBits(cron.source);
  bitsOfCopies.set(cron, bits);
  return bits;
}

function notAnExpression(): TypeError {
  return argumentTypeError("cron must be an expression that parseCron returned, or a copy of one");
}
