import { figure } from "./measure.ts";
import type { Sample } from "./tasks/stopwatch.ts";

const INTRODUCTION = `# Benchmarks of \`@mesh/scheduler\`

\`npm run bench -w @mesh/scheduler\` starts PostgreSQL and Redis on loopback and writes this page.
PostgreSQL must be installed, and Redis only for BullMQ; append \`-- --help\` for the flags.
The databases, producers and workers share one machine, and every run uses fresh processes.
A figure is the median of interleaved runs, with their range where one is shown; some figures come from a single run.`;

export function median(samples: readonly Sample[], field = "perSecond"): number {
  const sorted = samples.map((sample) => figure(sample, field)).sort((a, b) => a - b);
  const middle = sorted.slice((sorted.length - 1) >> 1, (sorted.length >> 1) + 1);
  return middle.reduce((sum, value) => sum + value, 0) / middle.length;
}

/** Returns the median with its range, and a dagger if a run was cut off. */
export function summary(samples: readonly Sample[], field = "perSecond"): string {
  if (samples.length === 0) return "–";
  const values = samples.map((sample) => figure(sample, field));
  const range = ` (${formatNumber(Math.min(...values))}–${formatNumber(Math.max(...values))})`;
  const isCutOff = field === "perSecond" && samples.some((sample) => "cutOffAt" in sample);
  const suffix = `${samples.length > 1 ? range : ""}${isCutOff ? " †" : ""}`;
  return formatNumber(median(samples, field)) + suffix;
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

/** Returns the page with one section replaced or added, and its sections in the given order. */
export function replaceSection(page: string, section: string, titles: readonly string[]): string {
  const candidates = [section, ...page.split(/^(?=## )/m)];
  const sections = titles.flatMap(
    (title) => candidates.find((text) => text.startsWith(`## ${title}\n`))?.trim() ?? [],
  );
  return `${[INTRODUCTION, ...sections].join("\n\n")}\n`;
}
