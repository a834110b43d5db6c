import type {
  Attributes,
  BatchObservableResult,
  Link,
  Meter,
  MeterProvider,
  Observable,
  Span,
} from "@opentelemetry/api";
import type { SchedulerEvent } from "../events.ts";
import { factsOf, waitMsOf } from "../jobs/record.ts";
import { GAUGES, readGauges } from "../monitor/gauges.ts";
import type { JobRecord } from "../stores/records.ts";
import type { WorkContext } from "../worker/handler.ts";
import type { Runtime, Telemetry } from "./context.ts";

type Api = typeof import("@opentelemetry/api");

/** The same runtime, observed where the package `@opentelemetry/api` is installed. */
export async function withTelemetry(
  runtime: Runtime,
  load: () => Promise<Api | undefined> = loadApi,
): Promise<Runtime> {
  const telemetry = await load().then(
    (api) => api && telemetryOf(api),
    () => undefined,
  );
  if (telemetry === undefined) return runtime;
  const emit = (event: SchedulerEvent): void => {
    telemetry.count(event);
    runtime.emit(event);
  };
  return { ...runtime, telemetry, emit };
}

/** Bundlers accept a missing package only if its import stands directly in a `try` block. */
async function loadApi(): Promise<Api | undefined> {
  try {
    const api = await import("@opentelemetry/api");
    // As a chunk of a split bundle, a CommonJS package has only a default export.
    return [api, api.default as unknown as Api].find((one) => one?.trace !== undefined);
  } catch {
    return undefined;
  }
}

/** Where every 1.x version of the API registers the providers of an SDK. */
const REGISTRY = Symbol.for("opentelemetry.js.api.1");
const NAME = "@mesh/scheduler";
/** The conventions name a span after its operation and its destination. */
const OPERATION = "work";
/** The SDK's default boundaries are meant for milliseconds. */
const BUCKETS_SECONDS = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1800, 3600,
];

function telemetryOf({
  trace,
  metrics,
  SpanKind,
  SpanStatusCode,
  createNoopMeter,
}: Api): Telemetry {
  const meters = metersOf(() => metrics.getMeterProvider());
  const hasMetrics = (): boolean => meters().meter !== createNoopMeter();
  const hasTraces = (): boolean => Reflect.get(globalThis, REGISTRY)?.trace !== undefined;
  const started = new WeakMap<object, { span: Span; work: string; startedAt: number }>();
  return {
    trace() {
      const span = trace.getActiveSpan()?.spanContext();
      if (span === undefined || !trace.isSpanContextValid(span)) return undefined;
      const flags = span.traceFlags.toString(16).padStart(2, "0");
      return `00-${span.traceId}-${span.spanId}-${flags}`;
    },
    around(context, record, run, attempt = context) {
      if (!hasTraces() && !hasMetrics()) return run();
      const { work } = record;
      const options = {
        kind: SpanKind.CONSUMER,
        // The active span only woke the worker: this work is no part of it.
        root: true,
        links: linksOf(record),
        attributes: attributesOf(context, record),
      };
      return trace.getTracer(NAME).startActiveSpan(`${OPERATION} ${work}`, options, (span) => {
        meters().wait.record(waitMsOf(record) / 1000, { "mesh.work": work });
        started.set(attempt, { span, work, startedAt: performance.now() });
        // A lazy thenable, such as an ORM query, must start inside the span.
        return Promise.resolve(run());
      });
    },
    end(attempt, read) {
      const found = started.get(attempt);
      if (found === undefined) return;
      started.delete(attempt);
      const { span, work, startedAt } = found;
      const { outcome, error, exception, agoMs } = read();
      const endedAt = Math.max(startedAt, performance.now() - agoMs);
      const failure = error && { "error.type": error.type };
      span.setAttributes({ "mesh.outcome": outcome, ...failure });
      if (exception) span.recordException(exception, endedAt);
      if (error) span.setStatus({ code: SpanStatusCode.ERROR, message: error.message });
      span.end(endedAt);
      const seconds = (endedAt - startedAt) / 1000;
      meters().duration.record(seconds, { "mesh.work": work, "mesh.outcome": outcome });
      meters().process.record(seconds, { ...messagingOf(work), ...failure });
    },
    observe(runtime) {
      let { meter } = meters();
      let end = observeGauges(meter, runtime);
      // An SDK may be set up later, while no Job runs.
      const timer = setInterval(() => {
        if (meters().meter === meter) return;
        end();
        meter = meters().meter;
        end = observeGauges(meter, runtime);
      }, 1_000).unref();
      return () => {
        clearInterval(timer);
        end();
      };
    },
    count({ type, work }) {
      if (!hasMetrics()) return;
      meters().events.add(1, { "mesh.event": type, ...(work && { "mesh.work": work }) });
    },
  };
}

/** The store is read only when an SDK collects. Returns the function that ends this. */
function observeGauges(meter: Meter, runtime: Runtime): () => void {
  const gauges = new Map(
    Object.entries(GAUGES).map(([name, options]) => [
      name,
      meter.createObservableGauge(name, options),
    ]),
  );
  const collect = async (result: BatchObservableResult): Promise<void> => {
    for (const { name, value, labels } of await readGauges(runtime)) {
      const attributes = Object.entries(labels).map(([label, text]) => [`mesh.${label}`, text]);
      result.observe(gauges.get(name) as Observable, value, Object.fromEntries(attributes));
    }
  };
  meter.addBatchObservableCallback(collect, [...gauges.values()]);
  return () => meter.removeBatchObservableCallback(collect, [...gauges.values()]);
}

/** An SDK may be set up after the scheduler; meters of before would stay silent. */
function metersOf(current: () => MeterProvider) {
  const make = (provider: MeterProvider) => {
    const meter = provider.getMeter(NAME);
    const events = { description: "What happened to schedules and Jobs" };
    const duration = {
      description: "How long attempts took",
      unit: "s",
      advice: { explicitBucketBoundaries: BUCKETS_SECONDS },
    };
    return {
      provider,
      meter,
      events: meter.createCounter("mesh.events", events),
      wait: meter.createHistogram("mesh.attempt.wait", {
        ...duration,
        description: "How long attempts waited to start",
      }),
      duration: meter.createHistogram("mesh.attempt.duration", duration),
      process: meter.createHistogram("messaging.process.duration", duration),
    };
  };
  let made: ReturnType<typeof make> | undefined;
  return () => {
    const provider = current();
    if (made?.provider !== provider) made = make(provider);
    return made;
  };
}

/** The names are those that OpenTelemetry gives to messages, where it has one. */
function attributesOf(context: WorkContext, { id, work, namespace }: JobRecord): Attributes {
  const { attempt, scheduledAt } = context;
  return {
    ...messagingOf(work),
    "messaging.message.id": id,
    "mesh.namespace": namespace,
    "mesh.attempt": attempt,
    ...(scheduledAt && { "mesh.scheduled_at": scheduledAt.toISOString() }),
  };
}

const messagingOf = (work: string): Record<string, string> => ({
  "messaging.system": "mesh",
  "messaging.operation.name": OPERATION,
  "messaging.operation.type": "process",
  "messaging.destination.name": work,
});

/** The span in which the Job was enqueued, perhaps in another process and long ago. */
function linksOf(record: JobRecord): Link[] {
  const [, traceId, spanId, flags] =
    /^00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})$/.exec(factsOf(record).trace ?? "") ?? [];
  if (traceId === undefined || spanId === undefined) return [];
  return [{ context: { traceId, spanId, traceFlags: Number(`0x${flags}`), isRemote: true } }];
}
