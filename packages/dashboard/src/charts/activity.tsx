import "../styles/charts.css";
import { type Activity, type ActivitySeries, type ChartRange, formatCount } from "@mesh/views";
import { useState } from "preact/hooks";
import { useData } from "../api/data.ts";
import { withParam } from "../api/route.ts";
import { Loading } from "../components/kit.tsx";
import { useNow } from "../components/now.ts";
import { clock, HOUR, latency, MINUTE, moment } from "../format/times.ts";
import { countOf } from "../format/words.ts";
import { Chart, type ChartData, type Series } from "./chart.tsx";
import { countCeiling, durationCeiling } from "./scales.ts";

const RANGES: Readonly<Record<ChartRange, string>> = { hour: "Hour", day: "Day", week: "Week" };

/** The four charts of the handler in the parameter `work`, or of all, over the chosen `range`. */
export function ActivityCharts(props: {
  readonly params: URLSearchParams;
  readonly onParams: (next: URLSearchParams) => void;
}) {
  const { params, onParams } = props;
  const work = params.get("work");
  const range = Object.keys(RANGES).find((name) => name === params.get("range")) ?? "hour";
  const path = `queue/activity?${new URLSearchParams({ ...(work && { work }), range })}`;
  // The previous range stays while the next one loads, so that the layout does not jump.
  const { value } = useData<ActivitySeries>(path, { keepsValue: true });
  return (
    <section aria-label="Activity">
      <div class="row tools">
        <h2>Activity in the last {range}</h2>
        <fieldset class="chart-ranges push" aria-label="Time range">
          {Object.entries(RANGES).map(([name, label]) => (
            <button
              key={name}
              type="button"
              aria-pressed={name === range}
              onClick={() => onParams(withParam(params, "range", name))}
            >
              {label}
            </button>
          ))}
        </fieldset>
      </div>
      {value === undefined ? <Loading /> : <Charts activity={value} />}
    </section>
  );
}

function Charts({ activity }: { readonly activity: ActivitySeries }) {
  const now = useNow(MINUTE);
  const [isTableOpen, setTableOpen] = useState(false);
  const { points, stepMs } = activity;
  const from = points[0]?.at ?? now;
  const span = { from, to: from + points.length * stepMs };
  const labels = points.map(({ at }, index) => {
    const period = `${moment(at, now)}–${clock(at + stepMs)}`;
    return index === points.length - 1 ? `${period} (in progress)` : period;
  });
  const charts = chartsOf(activity);
  return (
    <>
      <div class="charts">
        {charts.map((data) => (
          <Chart key={data.title} data={data} span={span} labels={labels} />
        ))}
      </div>
      <p class="chart-note">
        <i class="swatch chart-unfinished" />
        in progress
      </p>
      <details class="chart-table" onToggle={(event) => setTableOpen(event.currentTarget.open)}>
        <summary>Show as a table</summary>
        {isTableOpen ? <ActivityTable charts={charts} labels={labels} /> : null}
      </details>
    </>
  );
}

function ActivityTable(props: {
  readonly charts: readonly ChartData[];
  readonly labels: readonly string[];
}) {
  const columns = props.charts.flatMap(({ title, shape, series, format }) =>
    series.map(({ name, values }) => ({
      name: shape === "bars" ? name : `${title.toLowerCase()} ${name}`,
      cells: values.map((value) => (value === undefined ? "–" : format(value))),
    })),
  );
  const rows = props.labels.map((label, index) => (
    <tr key={index}>
      <td>{label}</td>
      {columns.map(({ name, cells }) => (
        <td key={name}>{cells[index]}</td>
      ))}
    </tr>
  ));
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <section class="card scroll numbers" tabIndex={0} aria-label="Chart data">
      <table>
        <thead>
          <tr>
            <th>period</th>
            {columns.map(({ name }) => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>{rows.reverse()}</tbody>
      </table>
    </section>
  );
}

function chartsOf({ points, total, stepMs }: ActivitySeries): readonly ChartData[] {
  const length =
    stepMs < HOUR ? countOf(stepMs / MINUTE, "minute") : countOf(stepMs / HOUR, "hour");
  const step = length.replace(/^1 /, "");
  const series = (
    name: string,
    tone: Series["tone"],
    read: (activity: Activity) => number | undefined,
  ): Series => ({ name, tone, values: points.map(read), total: read(total) });
  const percentiles = (field: "waitMs" | "runMs"): readonly Series[] => [
    series("p50", "strong", (activity) => activity[field]?.p50),
    series("p95", "faint", (activity) => activity[field]?.p95),
  ];
  const counts = { shape: "bars", format: formatCount, ceilingOf: countCeiling } as const;
  const durations = { shape: "lines", format: latency, ceilingOf: durationCeiling } as const;
  return [
    {
      ...counts,
      title: "Throughput",
      unit: `Jobs per ${step}`,
      emptyText: "No Job succeeded",
      series: [series("succeeded", "good", ({ succeeded }) => succeeded)],
    },
    {
      ...counts,
      title: "Failures",
      unit: `attempts per ${step}`,
      emptyText: "No failures",
      series: [
        series("failed", "bad", ({ failed }) => failed),
        series("retried", "warning", ({ retried }) => retried),
      ],
    },
    {
      ...durations,
      title: "Wait time",
      unit: "from due to start",
      emptyText: "No attempt started",
      series: percentiles("waitMs"),
    },
    {
      ...durations,
      title: "Run time",
      unit: "per attempt",
      emptyText: "No attempt ended",
      series: percentiles("runMs"),
    },
  ];
}
