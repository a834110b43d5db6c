import type { Bits } from "./bits.ts";
import { minuteValues, valuesOf } from "./values.ts";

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

/** The frozen expression for these masks, which it carries in a private field. */
export function expressionOf(bits: Bits): CronExpression {
  const expression: CronExpression = {
    source: bits.source,
    minute: minuteValues(bits.minuteLow, bits.minuteHigh),
    hour: valuesOf(bits.hour),
    dayOfMonth: valuesOf(bits.dayOfMonth),
    month: valuesOf(bits.month),
    dayOfWeek: valuesOf(bits.dayOfWeek),
  };
  new BitsField(expression, bits);
  return Object.freeze(expression);
}

/** The masks of an expression that this copy of the package has parsed, else `undefined`. */
export function storedBits(expression: object): Bits | undefined {
  return BitsField.read(expression);
}

/**
 * The masks are stored in a private field of the expression itself. Copies, comparisons and JSON
 * do not include it. A constructor adds its private fields to the object that the base constructor
 * returns. This base constructor returns its argument, so the field is added to the expression.
 * A `WeakMap` would take three times as long as the whole parse.
 */
function returnTarget(target: object): object {
  return target;
}

class BitsField extends (returnTarget as unknown as new (target: object) => object) {
  readonly #bits: Bits;

  constructor(target: object, bits: Bits) {
    super(target);
    this.#bits = bits;
  }

  static read(target: object): Bits | undefined {
    return #bits in target ? target.#bits : undefined;
  }
}
