import type { FieldRule } from "../model/field-rules.ts";
import { CRON_PARSER, SECOND } from "./dialect.ts";
import type { AddNote } from "./notes.ts";
import type { SixFields } from "./schedule.ts";

// cron-parser's `H` stands for a value that a seed selects. The same seed gives the same values as
// its option `hashSeed`, so a schedule keeps its times when it moves here.

const HASHED = /(?<=^|,)H(?:\((\d{1,4})-(\d{1,4})\))?(?:\/(\d{1,4}))?(?=$|[,#L])/g;
/**
 * For each of the six fields, which random number of the sequence it gets. As in cron-parser, the
 * month draws before the day of month.
 */
const DRAWS = [1, 2, 3, 5, 4, 6];

/** The fields with values in place of `H`. An invalid range or step gets an error. */
export function resolveHashes(fields: SixFields, seed: string, addNote: AddNote): SixFields {
  const rules = [SECOND, ...CRON_PARSER.fields];
  return fields.map((field, index) => {
    const { name, min, max } = rules[index] as FieldRule;
    const fraction = fractionOf(seed, DRAWS[index] as number);
    const text = field.text.replace(HASHED, (item, from = min, to = max, by?: string) => {
      const [low, high] = [Math.max(from, min), Math.min(to, max)];
      if (low > high || Number(by) === 0) {
        const help = `use an ascending range within ${min}-${max}, and a step of 1 or more`;
        addNote(field, { code: "range", message: `${name} has no value for ${item}`, help });
      }
      const single = low + Math.floor(fraction * (high - low + 1));
      if (by === undefined) return `${single}`;
      const step = Number(by);
      const first = low + ((Math.floor(fraction * step) - (low % step) + step) % step);
      return `${first <= high ? first : single}-${high}/${step}`;
    });
    return { ...field, text };
  }) as unknown as SixFields;
}

/** The nth number from 0 to 1 of the generator Mulberry32, started at the seed's FNV-1a hash. */
function fractionOf(seed: string, nth: number): number {
  const hash = seed
    .split("")
    .reduce((sum, unit) => Math.imul(sum ^ unit.charCodeAt(0), 0x01000193), 0x811c9dc5);
  const fold = (value: number, bits: number): number => value ^ (value >>> bits);
  const state = hash + nth * 0x6d2b79f5;
  const mixed = Math.imul(fold(state, 15), state | 1);
  return (fold(mixed ^ (mixed + Math.imul(fold(mixed, 7), mixed | 61)), 14) >>> 0) / 2 ** 32;
}
