import { DAY, HOUR, MINUTE, SECOND } from "../format/times.ts";

/** The smallest round count that is at least `max`, and whose half is a whole number. */
export function countCeiling(max: number): number {
  const half = Math.max(1, max / 2);
  const magnitude = 10 ** Math.floor(Math.log10(half));
  const candidates = [1, 1.5, 2, 3, 4, 5].map((factor) => factor * magnitude);
  return 2 * (candidates.find((one) => one >= half && Number.isInteger(one)) ?? 10 * magnitude);
}

/** A round duration of at least `maxMs`, in the largest unit that it exceeds. */
export function durationCeiling(maxMs: number): number {
  const unit = [DAY, HOUR, MINUTE, SECOND].find((ms) => maxMs > ms) ?? 1;
  return unit * countCeiling(maxMs / unit);
}

/**
 * An SVG path through the middle of each step, in a box one unit wide per step and 100 high. It
 * breaks at missing values; a value between two gaps becomes a dot under a round line cap.
 */
export function linePath(values: readonly (number | undefined)[], ceiling: number): string {
  const commands = values.map((value, index) => {
    if (value === undefined) return "";
    const point = `${index + 0.5} ${Math.round(1_000 * (1 - value / ceiling)) / 10}`;
    return values[index - 1] === undefined ? `M${point}h0` : `L${point}`;
  });
  return commands.join("");
}
