import type { Activity, HandlerOverview } from "@mesh/views";
import { cached } from "../inspect/cache.ts";
import { overdueOf } from "../inspect/overdue.ts";
import { sumOf } from "../model/collections.ts";
import { activityOf } from "../model/tally.ts";
import type { Runtime } from "../runtime/context.ts";
import { readRecent } from "./activity.ts";
import { WAIT_REASONS } from "./backlog.ts";
import { readOverview } from "./overview.ts";

const add = (a: number, b: number): number => a + b;
const total = (description: string) => ({ unit: "", description, combine: add });
const highest = (description: string, unit = "") => ({ unit, description, combine: Math.max });

/**
 * The overview's figures as metrics, for OpenTelemetry and Prometheus. `combine` merges the values
 * of several stores or handlers that share a series.
 */
export const GAUGES = {
  "mesh.queue.jobs": total("Stored Jobs by status"),
  "mesh.queue.waiting": total("Queued Jobs by the reason for which they wait"),
  "mesh.queue.oldest_age": highest("How long the oldest queued Job has been due", "s"),
  "mesh.queue.workers": total("Live workers that have the handler"),
  "mesh.queue.paused": highest("1 while the whole handler is paused"),
  "mesh.queue.limit": highest("Configured limits"),
  "mesh.queue.limit_used": highest("The highest current use of each limit"),
  "mesh.queue.outcomes": total("Successes, failures and retries in the window"),
  "mesh.queue.wait": highest("Time from due to start in the window", "s"),
  "mesh.queue.run": highest("Run time of attempts in the window", "s"),
  "mesh.schedules.overdue": highest("How long the most overdue schedule has been due", "s"),
} as const;

export interface Sample {
  readonly name: keyof typeof GAUGES;
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
}

export async function readGauges(runtime: Runtime): Promise<readonly Sample[]> {
  const { store } = runtime;
  const { asOf, handlers } = await cached(runtime, "overview", () => readOverview(store));
  const recent = await cached(runtime, "recent", () => readRecent(store, 5));
  const { overdue } = await overdueOf(runtime);
  const now = store.now();
  const overdueMs = Math.max(0, ...overdue.map(({ since }) => now - since));
  const ofHandlers = handlers.flatMap((handler) => {
    const { work } = handler;
    return [
      ...stateSamples(handler, asOf),
      ...activitySamples(recent.get(work) ?? activityOf([]), "5m"),
      ...activitySamples(handler.lastHour, "1h"),
    ].map((one) => ({ ...one, labels: { work, ...one.labels } }));
  });
  return [...ofHandlers, sample("mesh.schedules.overdue", overdueMs / 1000)];
}

/** Prometheus's text format, with the names that an OpenTelemetry collector would export. */
export function formatPrometheus(samples: readonly Sample[]): string {
  const lines = Object.entries(GAUGES).flatMap(([gauge, { unit, description }]) => {
    const name = `${gauge.replaceAll(".", "_")}${unit === "s" ? "_seconds" : ""}`;
    const series = samples
      .filter((one) => one.name === gauge)
      .map(({ labels, value }) => `${name}${formatLabels(labels)} ${value}`);
    return [`# HELP ${name} ${description}`, `# TYPE ${name} gauge`, ...series];
  });
  return `${lines.join("\n")}\n`;
}

const formatLabels = (labels: Sample["labels"]): string =>
  Object.keys(labels).length === 0 ? "" : `{${Object.entries(labels).map(formatLabel)}}`;

const formatLabel = ([name, value]: readonly [string, string]): string =>
  `mesh_${name}="${value.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;

const sample = (name: Sample["name"], value: number, labels: Sample["labels"] = {}): Sample => ({
  name,
  value,
  labels,
});

function stateSamples(handler: HandlerOverview, asOf: string): readonly Sample[] {
  const { counts, backlog, oldestDueAt = asOf, limits, pauses, workers } = handler;
  const waiting = (reason: string): number =>
    sumOf(backlog.causes, (cause) => (cause.reason === reason ? cause.count : 0));
  return [
    ...Object.entries(counts).map(([status, count]) =>
      sample("mesh.queue.jobs", count, { status }),
    ),
    ...WAIT_REASONS.map((reason) => sample("mesh.queue.waiting", waiting(reason), { reason })),
    sample("mesh.queue.oldest_age", (Date.parse(asOf) - Date.parse(oldestDueAt)) / 1000),
    sample("mesh.queue.workers", workers),
    sample("mesh.queue.paused", Number(pauses.some(({ group }) => group === undefined))),
    ...limits.flatMap(({ kind, limit, used }) => [
      sample("mesh.queue.limit", limit, { kind }),
      sample("mesh.queue.limit_used", used, { kind }),
    ]),
  ];
}

const seconds = (ms = 0): number => Number((ms / 1000).toPrecision(3));

function activitySamples(activity: Activity, window: string): readonly Sample[] {
  const { waitMs, runMs, ...outcomes } = activity;
  return [
    ...Object.entries(outcomes).map(([outcome, count]) =>
      sample("mesh.queue.outcomes", count, { window, outcome }),
    ),
    ...(["p50", "p95"] as const).flatMap((percentile) => [
      sample("mesh.queue.wait", seconds(waitMs?.[percentile]), { window, percentile }),
      sample("mesh.queue.run", seconds(runMs?.[percentile]), { window, percentile }),
    ]),
  ];
}
