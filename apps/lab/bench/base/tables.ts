import type { Sample } from "./stopwatch.ts";

/** A page of results. Its other parts come from its sections. */
export interface Layout {
  readonly introduction: string;
  readonly headings: readonly string[];
}

export function figure(sample: Sample, field: string): number {
  const value = sample[field];
  if (typeof value !== "number") throw new Error(`no ${field} in ${JSON.stringify(sample)}`);
  return value;
}

export function median(samples: readonly Sample[], field = "perSecond"): number {
  const sorted = samples.map((sample) => figure(sample, field)).sort((a, b) => a - b);
  const middle = sorted.slice((sorted.length - 1) >> 1, (sorted.length >> 1) + 1);
  return middle.reduce((sum, value) => sum + value, 0) / middle.length;
}

/** Returns the median, with a dagger if a run was cut off. */
export function summary(samples: readonly Sample[], field = "perSecond"): string {
  if (samples.length === 0) return "–";
  const isCutOff = field === "perSecond" && samples.some((sample) => "cutOffAt" in sample);
  return `${formatNumber(median(samples, field))}${isCutOff ? " †" : ""}`;
}

/** Returns the ratio of a median to the highest median among `others`. */
export function ratio(
  samples: readonly Sample[],
  others: readonly (readonly Sample[])[],
  field = "perSecond",
): string {
  if (samples.length === 0 || others.length === 0) return "–";
  const highest = Math.max(...others.map((other) => median(other, field)));
  return (median(samples, field) / highest).toFixed(2);
}

export function formatNumber(value: number): string {
  const maximumFractionDigits = value < 100 ? 2 : 0;
  return value.toLocaleString("en", { maximumFractionDigits }).replaceAll(",", " ");
}

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [header, header.map(() => "---"), ...rows];
  return lines.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** Returns the page with the parts that `update` has headings for, and the others as they were. */
export function updatePage(page: string, update: string, layout: Layout): string {
  const candidates = [update, page].flatMap((text) => text.split(/^(?=##+ )/m));
  const parts = layout.headings.map(
    (heading) =>
      candidates.find((text) => text.startsWith(`${heading}\n`))?.trim() ??
      `${heading}\n\nNot measured.`,
  );
  return `${[layout.introduction, ...parts].join("\n\n")}\n`;
}
