import type { BatchObservableResult, Meter, ObservableGauge } from "@opentelemetry/api";
import type { Runtime } from "../runtime/context.ts";
import { GAUGES, readGauges, type Sample } from "./gauges.ts";

type Measure = (value: number, labels: Labels) => void;

/** The metrics of a meter, which all schedulers of the process share. */
export interface Instruments {
  readonly countEvent: Measure;
  readonly recordWait: Measure;
  readonly recordAttempt: Measure;
  readonly recordProcess: Measure;
}

/** The SDK's default boundaries are meant for milliseconds. */
const BUCKETS_SECONDS = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1800, 3600,
];
/** In a gauge with more series, zeros would use up the room of the values that matter. */
const MAX_SERIES_WITH_ZEROS = 500;

/** The stores of `started` are read only when an SDK collects. */
export function createInstruments(meter: Meter, started: ReadonlySet<Runtime>): Instruments {
  const histogram = (name: string, description: string): Measure => {
    const advice = { explicitBucketBoundaries: BUCKETS_SECONDS };
    const instrument = meter.createHistogram(name, { description, unit: "s", advice });
    const { admit } = seriesBudget();
    return (seconds, labels) => instrument.record(seconds, admit(labels));
  };
  const description = "What happened to schedules and Jobs";
  const events = meter.createCounter("mesh.events", { description });
  const { admit } = seriesBudget();
  observeGauges(meter, started);
  return {
    countEvent: (count, labels) => events.add(count, admit(labels)),
    recordWait: histogram("mesh.attempt.wait", "How long attempts waited to start"),
    recordAttempt: histogram("mesh.attempt.duration", "How long attempts took"),
    recordProcess: histogram("messaging.process.duration", "Duration of processing operation."),
  };
}

function observeGauges(meter: Meter, started: ReadonlySet<Runtime>): void {
  const gauges = Object.entries(GAUGES).map(([name, { unit, description, combine }]) => {
    const instrument = meter.createObservableGauge(name, { unit, description });
    return { name, instrument, report: gaugeReporter(instrument, combine) };
  });
  const collect = async (result: BatchObservableResult): Promise<void> => {
    const stores = await distinctStores([...started]);
    const reads = await Promise.allSettled(stores.map(readGauges));
    const isComplete = reads.every(({ status }) => status === "fulfilled");
    const samples = reads.flatMap((read) => (read.status === "fulfilled" ? read.value : []));
    const byName = Map.groupBy(samples, ({ name }): string => name);
    for (const { name, report } of gauges) report(result, byName.get(name) ?? [], isComplete);
  };
  meter.addBatchObservableCallback(
    collect,
    gauges.map(({ instrument }) => instrument),
  );
}

/** `isComplete` is false if a store could not be read: its series are unknown, not gone. */
function gaugeReporter(instrument: ObservableGauge, combine: (a: number, b: number) => number) {
  const { admit, has } = seriesBudget();
  const reported = new Map<string, Labels>();
  return (result: BatchObservableResult, samples: readonly Sample[], isComplete: boolean): void => {
    const values = new Map<string, number>();
    for (const sample of samples) {
      const own = attributesOf(sample);
      const isOnePerHandler = Object.keys(own).length === 1;
      const hasRoom = isOnePerHandler || samples.length <= MAX_SERIES_WITH_ZEROS;
      if (sample.value === 0 && !hasRoom && !has(own)) continue;
      const labels = admit(own);
      const key = seriesKey(labels);
      reported.set(key, labels);
      values.set(key, combine(values.get(key) ?? 0, sample.value));
    }
    for (const [key, labels] of reported) {
      const value = values.get(key);
      if (value === undefined && !isComplete) continue;
      // An SDK repeats the last value of a series that is left out, so that must be a zero.
      result.observe(instrument, value ?? 0, labels);
      if (value === undefined) reported.delete(key);
    }
  };
}

const attributesOf = ({ labels }: Sample): Labels =>
  Object.fromEntries(Object.entries(labels).map(([label, text]) => [`mesh.${label}`, text]));

/** One scheduler for each store. Those that share a database list the same workers. */
async function distinctStores(runtimes: readonly Runtime[]): Promise<readonly Runtime[]> {
  if (runtimes.length < 2) return runtimes;
  const workers = await Promise.all(
    runtimes.map(({ store }) => store.flow.workers().catch(() => [])),
  );
  const seen = new Set<unknown>();
  return runtimes.filter(({ store }, i) => {
    const marks = [store, ...(workers[i] ?? []).map(({ id }) => id)];
    const isNew = !marks.some((mark) => seen.has(mark));
    for (const mark of marks) seen.add(mark);
    return isNew;
  });
}

/** The attributes of one series. */
export type Labels = Readonly<Record<string, string>>;

/** Returns the series in which a measurement is reported. */
export interface SeriesBudget {
  /** Its own series if that exists or there is room for it, and otherwise a shared one. */
  admit(labels: Labels): Labels;
  has(labels: Labels): boolean;
}

/**
 * An SDK keeps 2000 series per instrument and never frees those of a gauge. Beyond that it drops
 * every attribute, and reports only the last value. The rest is room for the shared series.
 */
const MAX_OWN_SERIES = 1_900;
/** OpenTelemetry's name for the values that have no series of their own. */
const OTHER = "_OTHER";
/** All other attributes have few values. */
const UNBOUNDED = new Set(["mesh.work", "messaging.destination.name", "error.type"]);

/** The series of one instrument, for as long as its provider lives. */
function seriesBudget(): SeriesBudget {
  const own = new Set<string>();
  return {
    has: (labels) => own.has(seriesKey(labels)),
    admit(labels) {
      const key = seriesKey(labels);
      if (own.size < MAX_OWN_SERIES) own.add(key);
      if (own.has(key)) return labels;
      return Object.fromEntries(
        Object.entries(labels).map(([name, value]) => [name, UNBOUNDED.has(name) ? OTHER : value]),
      );
    },
  };
}

/** The series of an instrument list their attributes in the same order. */
const seriesKey = (labels: Labels): string => Object.values(labels).join("\n");
