import { type Bits, lowestBit } from "./bits.ts";

// Most schedules use the same few dozen sets of values, so each set is stored once, as a frozen
// array. A full cache is emptied, so that very many unusual expressions cannot fill the memory.
const MAX_CACHED = 512;
const cachedValues = new Map<number, readonly number[]>();
const cachedMinutes = new Map<number, Map<number, readonly number[]>>();
let cachedMinuteCount = 0;

/** The values of each of the five fields, in the order of the fields. */
export function fieldValues(bits: Bits): readonly (readonly number[])[] {
  return [
    minuteValues(bits.minuteLow, bits.minuteHigh),
    valuesOf(bits.hour),
    valuesOf(bits.dayOfMonth),
    valuesOf(bits.month),
    valuesOf(bits.dayOfWeek),
  ];
}

/** The values in the mask of any field but the minute, sorted. */
export function valuesOf(mask: number): readonly number[] {
  const cached = cachedValues.get(mask);
  if (cached !== undefined) return cached;
  if (cachedValues.size >= MAX_CACHED) cachedValues.clear();
  const values = Object.freeze(listBits(mask, 0, []));
  cachedValues.set(mask, values);
  return values;
}

/** The values in the two masks of the minute field, sorted. */
export function minuteValues(low: number, high: number): readonly number[] {
  if (high === 0) return valuesOf(low);
  let byHigh = cachedMinutes.get(low);
  const cached = byHigh?.get(high);
  if (cached !== undefined) return cached;
  if (cachedMinuteCount >= MAX_CACHED) {
    cachedMinutes.clear();
    cachedMinuteCount = 0;
    byHigh = undefined;
  }
  if (byHigh === undefined) {
    byHigh = new Map();
    cachedMinutes.set(low, byHigh);
  }
  const values = Object.freeze(listBits(high, 32, listBits(low, 0, [])));
  byHigh.set(high, values);
  cachedMinuteCount++;
  return values;
}

function listBits(mask: number, base: number, values: number[]): number[] {
  for (let rest = mask; rest !== 0; rest &= rest - 1) values.push(base + lowestBit(rest));
  return values;
}
