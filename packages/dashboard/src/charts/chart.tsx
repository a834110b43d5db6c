import { useState } from "preact/hooks";
import { Empty } from "../components/kit.tsx";
import { Ticks } from "../components/ticks.tsx";
import { linePath } from "./scales.ts";

export interface Series {
  readonly name: string;
  readonly tone: "good" | "bad" | "warning" | "strong" | "faint";
  /** One for each step; undefined where nothing was measured. */
  readonly values: readonly (number | undefined)[];
  /** Over the whole range. */
  readonly total: number | undefined;
}

export interface ChartData {
  readonly title: string;
  readonly unit: string;
  /** Bars are stacked. */
  readonly shape: "bars" | "lines";
  readonly series: readonly Series[];
  readonly emptyText: string;
  readonly format: (value: number) => string;
  readonly ceilingOf: (max: number) => number;
}

interface ChartProps {
  readonly data: ChartData;
  readonly span: { readonly from: number; readonly to: number };
  /** The period of each step. The last step is still in progress. */
  readonly labels: readonly string[];
}

/** A time series whose values are read with the pointer, or the arrow, Home and End keys. */
export function Chart({ data, span, labels }: ChartProps) {
  const { title, unit, shape, series, format } = data;
  const heights = labels.map((_, index) =>
    shape === "bars"
      ? sumAt(series, index)
      : Math.max(...series.map(({ values }) => values[index] ?? 0)),
  );
  const ceiling = data.ceilingOf(Math.max(0, ...heights));
  return (
    <figure class="card chart">
      <figcaption>
        <h3>{title}</h3>
        <span class="quiet">{unit}</span>
        <span class="chart-legend">
          {series.map(({ name, tone, total }) => (
            <span key={name}>
              <i class={`swatch tone-${tone}`} />
              {name} <strong class="numbers">{total === undefined ? "–" : format(total)}</strong>
            </span>
          ))}
        </span>
      </figcaption>
      <div class="chart-scale numbers" aria-hidden="true">
        <span>{format(ceiling)}</span>
        <span>{format(ceiling / 2)}</span>
        <span>0</span>
      </div>
      <Plot data={data} labels={labels} ceiling={ceiling} />
      <Ticks span={span} />
    </figure>
  );
}

function Plot({ data, labels, ceiling }: Omit<ChartProps, "span"> & { readonly ceiling: number }) {
  const { title, unit, shape, series, format } = data;
  const [selected, select] = useState<number>();
  const count = labels.length;
  const clamp = (step: number): number => Math.max(0, Math.min(count - 1, step));
  const index = clamp(selected ?? count);
  const readings = series.flatMap(({ name, values }) =>
    values[index] === undefined ? [] : [`${name} ${format(values[index])}`],
  );
  const reading = readings.join(", ") || "no data";
  const isEmpty = series.every(({ total }) => (shape === "bars" ? !total : total === undefined));
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === "Escape") select(undefined);
    const next = { ArrowLeft: index - 1, ArrowRight: index + 1, Home: 0, End: count }[event.key];
    if (next === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    select(clamp(next));
  };
  const onPointer = (event: PointerEvent): void => {
    const { left, width } = (event.currentTarget as HTMLElement).getBoundingClientRect();
    select(Math.floor((count * (event.clientX - left)) / width));
  };
  const percent = (100 * (index + 0.5)) / count;
  const Shape = shape === "bars" ? Bars : Lines;
  return (
    <div
      class="chart-plot"
      role="slider"
      tabIndex={0}
      aria-label={`${title}, ${unit}`}
      aria-valuemin={0}
      aria-valuemax={count - 1}
      aria-valuenow={index}
      aria-valuetext={`${labels[index]}: ${reading}`}
      onKeyDown={onKeyDown}
      onPointerDown={onPointer}
      onPointerMove={onPointer}
      onMouseLeave={() => select(undefined)}
      onFocus={() => select((before) => before ?? count - 1)}
      onBlur={() => select(undefined)}
    >
      <i class="chart-unfinished" style={{ width: `${100 / count}%` }} />
      <svg viewBox={`0 0 ${count} 100`} preserveAspectRatio="none" aria-hidden="true">
        <path class="chart-grid" d={`M0 0H${count}M0 50H${count}M0 100H${count}`} />
        <Shape series={series} ceiling={ceiling} />
        {selected === undefined ? null : <path class="chart-cursor" d={`M${index + 0.5} 0V100`} />}
      </svg>
      {isEmpty && <Empty class="chart-empty">{data.emptyText}</Empty>}
      {selected === undefined ? null : (
        <span class="hint numbers" style={{ left: `${percent}%`, translate: `-${percent}%` }}>
          {labels[index]}
          <strong>{reading}</strong>
        </span>
      )}
    </div>
  );
}

interface ShapeProps {
  readonly series: readonly Series[];
  readonly ceiling: number;
}

function Bars({ series, ceiling }: ShapeProps) {
  return series.map(({ name, tone, values }, layer) => {
    const bars = values.map((value, index) => {
      if (!value) return "";
      const base = 100 - (100 * sumAt(series.slice(0, layer), index)) / ceiling;
      // A single failure stays visible beside thousands.
      return `M${index + 0.12} ${base}v${-Math.max(1, (100 * value) / ceiling)}h0.76V${base}z`;
    });
    return (
      <g key={name} class={`chart-bars tone-${tone}`}>
        <path d={bars.slice(0, -1).join("")} />
        <path d={bars.at(-1)} opacity={0.55} />
      </g>
    );
  });
}

function Lines({ series, ceiling }: ShapeProps) {
  return series.toReversed().map(({ name, tone, values }) => {
    const isolated = values.map((value, index) =>
      values[index - 1] === undefined && values[index + 1] === undefined ? value : undefined,
    );
    return (
      <g key={name} class={`chart-line tone-${tone}`}>
        <path d={linePath(values, ceiling)} />
        <path d={linePath(isolated, ceiling)} stroke-width={5} />
      </g>
    );
  });
}

const sumAt = (series: readonly Series[], index: number): number =>
  series.reduce((sum, { values }) => sum + (values[index] ?? 0), 0);
