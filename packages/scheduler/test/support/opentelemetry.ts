import { metrics, trace } from "@opentelemetry/api";
import { AggregationTemporality, MeterProvider, MetricReader } from "@opentelemetry/sdk-metrics";
import {
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import { onTestFinished } from "vitest";

class Reader extends MetricReader {
  protected async onShutdown(): Promise<void> {}
  protected async onForceFlush(): Promise<void> {}
}

/** Sets up an SDK with its default limits until the test ends. */
export function installSdk(temporality = AggregationTemporality.CUMULATIVE) {
  const exporter = new InMemorySpanExporter();
  const reader = new Reader({ aggregationTemporalitySelector: () => temporality });
  const spanProcessors = [new SimpleSpanProcessor({ exporter })];
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors }));
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));
  onTestFinished(() => {
    for (const api of [trace, metrics]) api.disable();
  });
  /** Every series of one collection. The value of a histogram is its count. */
  const collect = async () =>
    (await reader.collect()).resourceMetrics.scopeMetrics
      .flatMap((scope) => scope.metrics)
      .flatMap(({ descriptor: { name }, dataPoints }) =>
        dataPoints.map(({ attributes, value }) => ({
          name,
          attributes,
          value: typeof value === "number" ? value : value.count,
        })),
      );
  return {
    spans: () => exporter.getFinishedSpans(),
    collect,
    series: async (name: string) => (await collect()).filter((one) => one.name === name),
  };
}
